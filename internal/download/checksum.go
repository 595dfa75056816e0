// SPDX-License-Identifier: Apache-2.0

package download

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Checksum finds the SHA256 of a file in a checksum file. Projects write either one bare hash, or lines as
// sha256sum prints them; runc wraps these in a PGP signature. Of lines with the file's base name, those
// count whose paths have the most in common with its own: each architecture has a kubelet.
func Checksum(raw []byte, name string) (string, error) {
	raw, _, _ = bytes.Cut(raw, []byte("-----BEGIN PGP SIGNATURE-----"))
	found, best := map[string]bool{}, 1
	lines := bufio.NewScanner(bytes.NewReader(raw))
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) == 0 || len(fields) > 2 {
			continue
		}
		common := 1
		if len(fields) == 2 {
			common = commonSuffix(strings.NewReplacer("*", "", `\`, "/").Replace(fields[1]), name)
		}
		if common < best {
			continue
		}
		sum := strings.ToLower(fields[0])
		if raw, err := hex.DecodeString(sum); err != nil || len(raw) != sha256.Size {
			return "", fmt.Errorf("checksum of %s: %q is no SHA256", name, fields[0])
		}
		if common > best {
			clear(found)
		}
		found[sum], best = true, common
	}
	if err := lines.Err(); err != nil {
		return "", fmt.Errorf("checksum of %s: %w", name, err)
	}
	sums := slices.Sorted(maps.Keys(found))
	switch len(sums) {
	case 0:
		return "", fmt.Errorf("checksum of %s: the checksum file has none", name)
	case 1:
		return sums[0], nil
	}
	return "", fmt.Errorf("checksum of %s: two different ones, %s and %s", name, sums[0], sums[1])
}

// commonSuffix counts the equal elements at the ends of two paths.
func commonSuffix(a, b string) (n int) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return n
}
