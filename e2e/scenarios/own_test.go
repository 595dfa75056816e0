// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

var ownInventory = flag.String("inventory", "", "absolute path of an inventory of bare machines, on which TestLife runs instead of a lab")

// ownMachines are the machines of any inventory, reached as muster reaches them.
type ownMachines struct {
	hosts []inventory.Host
	ssh   ssh.Options
}

// ownServers returns a user with a copy of an inventory. It ends the test before any change if the
// scenario cannot run on the hosts, or would destroy a cluster.
func ownServers(t *testing.T, file string) servers {
	t.Helper()
	u := userIn(programs(t, "../.."))
	text := u.muster(t, "inventory", "show", "--file", file).stdout // with absolute paths
	must(t, os.WriteFile(u.inventory, []byte(text), 0o600))
	inv, err := inventory.ParseIn(strings.NewReader(text), filepath.Dir(file))
	must(t, err)
	if inv.Network.CNI != inventory.Flannel || inv.Network.Proxy != inventory.MusterProxy || len(inv.WithRole(inventory.Worker)) == 0 ||
		slices.ContainsFunc(inv.Hosts, func(h inventory.Host) bool { return !h.IsNode() }) {
		t.Fatalf("%s: the scenario needs a worker, the default pod network and proxy, and no hosts with only etcd", file)
	}
	own := ownMachines{hosts: inv.Hosts, ssh: ssh.Options{AgentSocket: os.Getenv("SSH_AUTH_SOCK")}}
	own.ssh.Home, err = os.UserHomeDir()
	must(t, err)
	if password := os.Getenv("MUSTER_SUDO_PASSWORD"); password != "" {
		own.ssh.Sudo, err = ssh.NewSudoPassword(password)
		must(t, err)
	}
	u.hosts = own

	var machines []lab.Status
	for _, h := range inv.Hosts {
		if found := u.on(t, h.Name, "find /etc/muster /etc/kubernetes /var/lib/etcd ! -type d 2>/dev/null | head -n 1"); found != "" {
			t.Fatalf("%s has %s: the scenario needs machines without a cluster, as it ends with `muster reset`", h.Name, found)
		}
		m := lab.Status{Name: h.Name, Address: h.Address}
		for _, role := range h.Roles {
			m.Roles = append(m.Roles, string(role))
		}
		machines = append(machines, m)
	}
	u.muster(t, "bundle", "build")
	// The state after the reset is that of a later boot, which differs from a machine's first one.
	for _, m := range machines {
		must(t, own.Reboot(t.Context(), m.Name))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("what was installed is left for a look: `muster reset --file %s` removes it", file)
		}
	})
	return u.servers(t, machines)
}

func (o ownMachines) Run(ctx context.Context, name, command string) (string, error) {
	conn, err := ssh.Dial(ctx, o.hosts[slices.IndexFunc(o.hosts, func(h inventory.Host) bool { return h.Name == name })], o.ssh)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	r, err := conn.Run(ctx, remote.Cmd{Name: "command", Argv: []string{"bash", "-c", "export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin\n" + command}})
	return string(r.Stdout), err
}

func (ownMachines) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (o ownMachines) Reboot(ctx context.Context, name string) error {
	const bootID = "cat /proc/sys/kernel/random/boot_id"
	// The delay lets the command end before the connection does.
	before, err := o.Run(ctx, name, bootID+" && systemd-run --quiet --on-active=2 --timer-property=AccuracySec=1 systemctl reboot")
	if err != nil {
		return err
	}
	return poll.Within(ctx, 15*time.Minute, func(string) {}, func(ctx context.Context) (waitsFor string, _ error) {
		if now, err := o.Run(ctx, name, "systemctl is-system-running --wait >/dev/null; "+bootID); err != nil || now == before {
			return fmt.Sprintf("the reboot of %s (%v)", name, err), nil
		}
		return "", nil
	})
}

// Kill stops only etcd: the power of a machine cannot be cut over SSH.
func (o ownMachines) Kill(ctx context.Context, name string) error {
	_, err := o.Run(ctx, name, "systemctl stop etcd")
	return err
}

func (o ownMachines) Start(ctx context.Context, name string) error {
	_, err := o.Run(ctx, name, "systemctl start etcd")
	return err
}
