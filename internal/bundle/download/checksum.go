// SPDX-License-Identifier: Apache-2.0

package download

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Checksum finds the SHA256 of a file in a checksum file. Projects write either one bare hash, or lines as
// sha256sum prints them; runc wraps these in a PGP signature. Of lines with the file's base name, those
// count whose paths have the most in common with its own: each architecture has a kubelet. The
// file may also be the answer of GitHub's API for a release.
func Checksum(raw []byte, name string) (string, error) {
	raw, _, _ = bytes.Cut(assetDigests(raw), []byte("-----BEGIN PGP SIGNATURE-----"))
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

// assetDigests converts a release of GitHub's API to the lines of sha256sum, and returns any other text as it is.
func assetDigests(raw []byte) []byte {
	var release struct {
		Assets []struct{ Name, Digest string }
	}
	if json.Unmarshal(raw, &release) != nil {
		return raw
	}
	var lines []byte
	for _, a := range release.Assets {
		if sum, ok := strings.CutPrefix(a.Digest, "sha256:"); ok {
			lines = fmt.Appendln(lines, sum, a.Name)
		}
	}
	return lines
}

// commonSuffix counts the equal elements at the ends of two paths.
func commonSuffix(a, b string) (n int) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return n
}
