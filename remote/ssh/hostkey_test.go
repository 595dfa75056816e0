// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"os"
	"path/filepath"
	"testing"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// TestNamesInKnownHosts has the names that OpenSSH writes and looks for.
func TestNamesInKnownHosts(t *testing.T) {
	key := sshtest.NewSigner(t).PublicKey()
	file := filepath.Join(t.TempDir(), "known_hosts")
	for _, tc := range []struct {
		host, alias string
		port        int
		name        string
		also        []string // other lines that vouch for the host
		not         []string
	}{
		{"W-1.Example.org", "", 22, "w-1.example.org", []string{"*.example.org", "W-1.example.org,x"}, []string{"w-1", "*,!w-1*", "[w-1.example.org]:2222"}},
		{"w-1", "", 2222, "[w-1]:2222", []string{"w-1", "[w-?]:2222", "[*]:*"}, []string{"[w-1]:22", "w-10"}},
		{"FD00::1", "", 22, "fd00::1", []string{"[fd00::1]", "fd00::*"}, []string{"fd00::11"}},
		{"fd00::1", "", 2222, "[fd00::1]:2222", []string{"fd00::1"}, nil},
		{"10.0.0.1", "rack", 2222, "rack", []string{"r?ck"}, []string{"[rack]:2222", "10.0.0.1", "[10.0.0.1]:2222"}},
	} {
		v := &verifier{hop: hop{host: tc.host, port: tc.port, keyName: tc.alias}}
		if v.name() != tc.name {
			t.Errorf("%s port %d is called %s, want %s", tc.host, tc.port, v.name(), tc.name)
		}
		for line, want := range lines(append(tc.also, tc.name), tc.not) {
			if err := os.WriteFile(file, append([]byte(line+" "), xssh.MarshalAuthorizedKey(key)...), 0o600); err != nil {
				t.Fatal(err)
			}
			var err error
			if v.known, err = readKnown([]string{file}, v.names()); err != nil {
				t.Fatal(err)
			}
			if found := v.find(key) == nil; found != want {
				t.Errorf("a line for %s vouches for %s port %d (%s): %t, want %t", line, tc.host, tc.port, tc.alias, found, want)
			}
		}
	}
}

func lines(yes, no []string) map[string]bool {
	all := map[string]bool{}
	for _, l := range yes {
		all[l] = true
	}
	for _, l := range no {
		all[l] = false
	}
	return all
}
