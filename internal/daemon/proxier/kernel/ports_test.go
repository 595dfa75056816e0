// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"slices"
	"testing"
)

func TestReservedPorts(t *testing.T) {
	for _, c := range []struct{ now, want string }{
		{"", "30000-32767"},
		{"8080,9148-9150", "8080,9148-9150,30000-32767"},
		{"29999,32768", "29999-32768"},
		{"65535", "30000-32767,65535"},
		{"1-65535", "1-65535"},
	} {
		const name = "net/ipv4/ip_local_reserved_ports"
		s := proc(t, map[string]string{name: c.now})
		list := slices.DeleteFunc(s.needed(), func(c sysctl) bool { return c.name != name })
		for range 2 {
			if err := s.set(list); err != nil {
				t.Fatal(err)
			}
			if got, err := s.read(name); err != nil || got != c.want {
				t.Errorf("%q became %q, %v, want %q", c.now, got, err, c.want)
			}
		}
		if err := s.restore(); err != nil {
			t.Fatal(err)
		}
		if got, err := s.read(name); err != nil || got != c.now {
			t.Errorf("%q was restored as %q, %v", c.now, got, err)
		}
	}
}
