// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"fmt"
	"slices"
	"strings"

	xssh "golang.org/x/crypto/ssh"
)

// algorithms are those that are allowed; nil means this package's choice.
type algorithms struct {
	exchanges, ciphers, macs, hostKeys []string
}

// ciphers returns the ciphers, the fastest first. AES-GCM uses instructions of
// the CPU and needs no separate MAC; it was the fastest of Go's when measured.
func ciphers() []string {
	return []string{
		xssh.CipherAES128GCM, xssh.CipherAES256GCM, xssh.CipherChaCha20Poly1305, xssh.CipherAES128CTR, xssh.CipherAES256CTR,
	}
}

// configured returns the algorithms that OpenSSH's configuration allows,
// including those that it adds for old machines.
func configured(config settings) (a algorithms, err error) {
	safe, old := xssh.SupportedAlgorithms(), xssh.InsecureAlgorithms()
	for _, list := range []struct {
		key string
		to  *[]string
		all []string
	}{
		{"kexalgorithms", &a.exchanges, slices.Concat(safe.KeyExchanges, old.KeyExchanges)},
		{"ciphers", &a.ciphers, slices.Concat(ciphers(), safe.Ciphers, old.Ciphers)},
		{"macs", &a.macs, slices.Concat(safe.MACs, old.MACs)},
		{"hostkeyalgorithms", &a.hostKeys, slices.Concat(safe.HostKeys, old.HostKeys)},
	} {
		text := config.open(list.key)
		if text == "" {
			continue
		}
		allowed := strings.Split(text, ",")
		for _, name := range list.all {
			if slices.Contains(allowed, name) && !slices.Contains(*list.to, name) {
				*list.to = append(*list.to, name)
			}
		}
		if list.to == &a.exchanges { // as ssh has them: the library prefers P-384, which is slower than X25519
			slices.SortFunc(a.exchanges, func(x, y string) int { return slices.Index(allowed, x) - slices.Index(allowed, y) })
		}
		if len(*list.to) == 0 {
			return a, fmt.Errorf("the %s %s, and muster supports none of them: allow one of %s", list.key, text, strings.Join(list.all, ", "))
		}
	}
	return a, nil
}
