// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	xssh "golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

func TestIndexFollowsKnownHosts(t *testing.T) {
	key, err := xssh.NewPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "known_hosts")
	old, now := time.Now().Add(-time.Hour), time.Now().Add(time.Minute)
	for _, test := range []struct {
		hosts   []string
		changed time.Time
		want    []int
	}{
		{[]string{"other", "x,WEB", "w*", knownhosts.HashHostname("web"), "@revoked web", "  web"}, old, []int{2, 3, 4, 5, 6}},
		{[]string{"web", "www"}, old, []int{1}},
		{[]string{"www", "web"}, now, []int{2}},
		{[]string{"web", "www"}, now, []int{1}}, // the same size and time
	} {
		var text []byte
		for _, hosts := range test.hosts {
			text = fmt.Appendf(text, "%s %s", hosts, xssh.MarshalAuthorizedKey(key))
		}
		if err := errors.Join(os.WriteFile(file, text, 0o600), os.Chtimes(file, test.changed, test.changed)); err != nil {
			t.Fatal(err)
		}
		found, err := scanKnown(file, []string{"web"})
		var got []int
		for _, r := range found {
			got = append(got, r.line)
		}
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%q: got the lines %v, %v; want %v", test.hosts, got, err, test.want)
		}
	}
}
