// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/version"
)

// withoutNftables moves the installed package into a repository in /srv/repository, which apt does not know yet.
const withoutNftables = `set -e
mkdir -p /srv/repository/tree/DEBIAN && cd /srv/repository
dpkg-query --status nftables | grep -E '^(Package|Version|Architecture|Maintainer|Description):' >tree/DEBIAN/control
cp --parents /usr/sbin/nft tree
dpkg-deb --build tree nftables.deb
(cat tree/DEBIAN/control; echo Filename: ./nftables.deb; stat -c 'Size: %s' nftables.deb; echo SHA256: $(sha256sum <nftables.deb | cut -c-64)) >Packages
dpkg --purge nftables`

const addRepository = "echo 'deb [trusted=yes] file:/srv/repository ./' >/etc/apt/sources.list"

// TestFirstDay begins with two servers that have swap, and lack nftables. The first installs itself from the package, and the second over SSH.
//
//verify:uses release
func TestFirstDay(t *testing.T) {
	machines := lab.Standard(1, 1, 0, 2048)
	machines[0].System, machines[1].System = "ubuntu24", "ubuntu24"
	u := newUser(t, lab.Spec{Name: "e2e-firstday", Machines: machines})
	u.installPackage(t, "cp-1")
	u.on(t, "cp-1", withoutNftables+"\nuseradd -m alice; echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice")
	u.on(t, "w-1", withoutNftables+"\n"+addRepository)
	alice := func(command, want string) {
		t.Helper()
		out := u.on(t, "cp-1", "runuser -l alice -c '"+command+"' 2>&1")
		t.Logf("$ %s\n%s", command, out)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Fatalf("want %q", want)
		}
	}
	const muster = "sudo MUSTER_BUNDLE=/srv/bundle muster "

	// As cloud-init would run it: in a service, without HOME.
	alice("! sudo systemd-run --wait --pipe --same-dir muster init --local --bundle /srv/bundle", "apt-get cannot install nftables")
	u.on(t, "cp-1", addRepository+"; systemd-run apt-get -o 'APT::Update::Pre-Invoke::=sleep 15' update") // which holds a lock
	alice(muster+"init --local", "/home/alice/.kube/config now has the cluster")
	alice("/opt/muster/bin/kubectl get nodes", "cp-1 Ready")

	key := u.on(t, "cp-1", "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub")
	u.on(t, "w-1", "echo '"+key+"' >>~/.ssh/authorized_keys")
	u.on(t, "cp-1", "echo '  - {name: w-1, address: 10.77.0.21, roles: [worker], ssh: {firstContact: accept-new}}' >>~alice/muster.yaml; sed -i /^prepare/d ~alice/muster.yaml")
	alice(`echo yes | script -qec "`+muster+`init" /dev/null >log || { cat log; false; }; tail -n 1 muster.yaml`, "prepare: true")
	must(t, u.lab.Reboot(t.Context(), "w-1"))
	u.on(t, "w-1", "systemctl is-system-running --wait; ! grep swap.img /proc/swaps")
	u.on(t, "w-1", "swapon /swap.img && systemctl restart kubelet && ! grep swap.img /proc/swaps") // as a service for zram does at boot
	alice(muster+"sample", "")
	alice(muster+"status", "is healthy")

	alice(muster+"reset --yes", "packages stay installed: nftables")
	alice("cat /proc/swaps; test -O .kube/config && ! grep 10.77 .kube/config", "/swap.img")
	u.on(t, "w-1", "grep swap.img /proc/swaps")
}

// installPackage gives a machine muster's deb, and a bundle in /srv/bundle.
func (u *user) installPackage(t *testing.T, machine string) {
	dist := t.TempDir()
	u.script(t, "package-muster.sh", dist, version.Version)
	listener, err := u.lab.Listen(t.Context(), "10.77.0.1:80")
	must(t, err)
	server := httptest.Server{Listener: listener, Config: &http.Server{Handler: http.FileServer(http.Dir(dist)), ReadHeaderTimeout: time.Minute}}
	server.Start()
	defer server.Close()
	u.on(t, machine, "cd /srv && curl -fsS 10.77.0.1/all.tar | tar -x && dpkg --install muster-linux-amd64.deb")
}
