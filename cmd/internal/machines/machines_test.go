// SPDX-License-Identifier: Apache-2.0

package machines_test

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/machines"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/remote"
)

// reported returns the output of a machine.
type reported string

func (r reported) Run(context.Context, remote.Cmd) (remote.Result, error) {
	return remote.Result{Stdout: []byte(r)}, nil
}

// here runs commands on this computer.
type here struct{}

func (here) Run(ctx context.Context, c remote.Cmd) (remote.Result, error) {
	out, err := exec.CommandContext(ctx, c.Argv[0], c.Argv[1:]...).Output()
	return remote.Result{Stdout: out}, err
}

func TestReadThisComputer(t *testing.T) {
	m, err := machines.Read(t.Context(), machines.Login{Host: "here"}, here{})
	if err != nil || m.Name == "" || m.Processor == "" || m.CPUs == 0 || m.Memory == 0 {
		t.Errorf("%+v, %v", m, err)
	}
}

func read(t *testing.T, user, host string, lines ...string) machines.Machine {
	t.Helper()
	m, err := machines.Read(t.Context(), machines.Login{User: user, Host: host}, reported(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// inCloud returns machines with a public address each, a private network, and one of containers.
func inCloud(t *testing.T, n int) []machines.Machine {
	var all []machines.Machine
	for i := range n {
		all = append(all, read(t, "ubuntu", fmt.Sprintf("203.0.113.%d", i+1), fmt.Sprintf("name web%d.example.org", i+1), "processor x86_64", "system Ubuntu 24.04.1 LTS",
			"cpus 4", "memory 8123456", "zone /usr/share/zoneinfo/Europe/Berlin", fmt.Sprintf("address eth0 203.0.113.%d/32", i+1), "address docker0 172.17.0.1/16",
			fmt.Sprintf("address eth1 10.0.0.%d/24", i+2), fmt.Sprintf("outward 192.0.2.1 via 172.31.1.1 dev eth0 src 203.0.113.%d uid 0", i+1)))
	}
	return all
}

func TestDraft(t *testing.T) {
	one := read(t, "", "cp", "name localhost", "processor aarch64", "zone /etc/localtime", "address eth0 192.0.2.7/24", "kubernetes k3s", "kubernetes kubeadm",
		"system evil\x1b[2J\u2028hosts: x")
	six := inCloud(t, 6)
	six[5].TimeZone = "UTC"
	v6 := read(t, "root", "2001:db8::5", "name a", "address eth0 2001:db8::5/64")
	for name, all := range map[string][]machines.Machine{"one": {one}, "two": inCloud(t, 2), "three": inCloud(t, 3), "six": six, "ipv6": {v6}} {
		d := machines.Draft("demo", all)
		text := d.Text()
		if faults := d.Settle(); faults != nil {
			t.Errorf("%s: %v in\n%s", name, faults, text)
		}
		golden.Equal(t, name+".golden", text)
	}
}

// Without a network in common, each machine has the address from which it connects to others.
func TestNoCommonNetwork(t *testing.T) {
	a, b := read(t, "", "a.example", "name a", "outward x src 198.51.100.1"), read(t, "", "203.0.113.9", "name a")
	d := machines.Draft("demo", []machines.Machine{a, b})
	if got := fmt.Sprint(d.Hosts[0].Address, d.Hosts[0].SSH.Host, d.Hosts[1].Address, d.Hosts[1].SSH.Host, d.Hosts[0].Name); got != "[198.51.100.1]a.example[203.0.113.9]node-1" {
		t.Error(got)
	}
	if a.Outward != netip.MustParseAddr("198.51.100.1") {
		t.Error(a.Outward)
	}
}
