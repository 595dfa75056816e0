// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/inventory"
)

// TestCachedRoutesAreThoseOfOpenSSH compares the route to each host with the one that ssh returns for it alone.
func TestCachedRoutesAreThoseOfOpenSSH(t *testing.T) {
	needtest.Program(t, "ssh")
	hosts := []string{"a-1", "a-2", "b-1", "10.0.0.1", "10.0.0.2"}
	for _, c := range []struct {
		config, included string
		entries          int
	}{
		{entries: 1},
		{config: "# 100%\nHost other\n HostName %h.example\nHost *\n Port=2222\n", entries: 1},
		{config: "Host a-? !a-2 10.*\n User ops\n", entries: 2},
		{config: "Host A-*\n Port 1\n", entries: 1},
		{config: "Host 10.0.0.*\n ProxyJump gate\nHost gate\n HostName 192.0.2.1\n", entries: 3},
		{config: "Include more\nPort 3\n", included: "Host b-*\n Port 2\n", entries: 2},
		{config: "Host a-*\n Include more\n", included: "Host *-1\n Port 2\n", entries: 3},
		{config: "Match final all\n Port 4\nHost a-1\n Port 5\n", entries: 2},
		{config: "Host a-1 a-2\n HostName a-1\n", entries: 3},
		{config: "UserKnownHostsFile /known/%C\n", entries: 5},
		{config: "Include more\n", included: "Match host a-2\n Port 2\n", entries: 5},
		{config: "Host \"a-2\"\n Port 2\n", entries: 5},
		{config: "H\"ost\" a-2\n Port 2\n", entries: 5},
		{config: "Host a-1 a-2\u00a0\n Port 2\n", entries: 5},
	} {
		o := Options{Home: t.TempDir()}
		o.ConfigFile = filepath.Join(o.Home, "config")
		for name, text := range map[string]string{"config": c.config, "more": c.included} {
			if err := os.WriteFile(filepath.Join(o.Home, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		cached := o
		cached.Cache = new(Cache)
		for _, name := range hosts {
			host := inventory.Host{SSH: inventory.SSH{Host: name}}
			want, err := route(t.Context(), host, o)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := route(t.Context(), host, cached); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%q, %s:\n%+v, %v; want\n%+v", c.config, name, got, err, want)
			}
		}
		entries := 0
		for range cached.Cache.entries.Range {
			entries++
		}
		if entries != c.entries {
			t.Errorf("%q: ssh has run %d times for %s, want %d", c.config, entries, strings.Join(hosts, ", "), c.entries)
		}
	}
}

func TestSystemsConfigurationIsNotPartOfTheLastBlock(t *testing.T) {
	program := needtest.Program(t, "ssh")
	c := client{program: program, text: withSystem([]byte("Host other\n User git"), []byte("ProxyJump gate\n"))}
	if got, err := c.ask(t.Context(), inventory.SSH{Host: "w-1"}); err != nil || got.get("proxyjump") != "gate" || got.get("user") != "root" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestHostsThatSSHRewritesShareNoEntry(t *testing.T) {
	for host, want := range map[string]bool{"w-1.example": true, "fd00::1": true, "W-1": false, "127.1": false, "FD00::1": false, "ops@w-1": false} {
		if isCanonical(host) != want {
			t.Errorf("isCanonical(%q) is not %t", host, want)
		}
	}
}
