// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

const (
	proxierPage = "components.md"
	takenOver   = "nothing of kube-proxy is left"
)

// TestRunbooksOfKubeadm follows the runbooks for hosts that muster does not manage. It replaces kube-proxy in both ways
// and returns to it. Then it adopts the cluster, and returns to kubeadm.
//
//verify:uses deploy
func TestRunbooksOfKubeadm(t *testing.T) {
	etcdutl := buildEtcdutl(t)
	u := newUser(t, lab.Spec{Name: "e2e-kubeadm", Machines: lab.Standard(1, 1, 0, 2048)})
	k := kubeadmCluster{machines: []string{"cp-1", "w-1"}, client: "w-1"}
	k.install(t, u, u.peerBundle(t))
	k.awaitAnswers(t, u)
	u.follow(t, proxierPage, "As a DaemonSet", k.proxierAsDaemonSet)
	u.follow(t, proxierPage, "Back to kube-proxy", func(r *runbook) {
		k.backToKubeProxy(r, func() { r.blockAsRoot("cp-1", "delete daemonset muster-proxier") })
	})
	u.follow(t, proxierPage, "As a systemd service", k.proxierAsService)
	u.follow(t, proxierPage, "Back to kube-proxy", func(r *runbook) {
		k.backToKubeProxy(r, func() {
			for _, m := range k.machines {
				r.asRoot(m, "systemctl disable --now muster-proxier")
			}
		})
	})
	for _, m := range k.machines {
		u.on(t, m, "rm -r /etc/muster /opt/muster /var/lib/muster /etc/systemd/system/muster-proxier.service; systemctl daemon-reload")
	}
	k.describe(t, u)
	t.Log(u.muster(t, "adopt", "--yes"))
	u.upload(t, etcdutl, "cp-1", "/usr/local/bin/etcdutl")
	u.follow(t, "import.md", "Return to kubeadm", k.backToKubeadm)
}

// buildEtcdutl builds the version that go.mod has. The program needs a few more modules than the library.
func buildEtcdutl(t *testing.T) string {
	dir := t.TempDir()
	const script = `cp go.mod go.sum "$0" && CGO_ENABLED=0 go build -mod=mod -modfile "$0/go.mod" -o "$0/etcdutl" go.etcd.io/etcd/etcdutl/v3`
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, dir)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build etcdutl: %v\n%s", err, out)
	}
	return filepath.Join(dir, "etcdutl")
}

// upload copies a file to a machine, and makes it executable.
func (u *user) upload(t *testing.T, file, machine, path string) {
	t.Helper()
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	must(t, u.lab.Stream(t.Context(), machine, "install -D /dev/stdin "+path, f, io.Discard))
}

func (k kubeadmCluster) awaitAnswers(t *testing.T, u *user) {
	t.Helper()
	eventually(t, 2*time.Minute, "the workloads of kubeadm's cluster", func() error { return k.answers(t, u) })
}

func (k kubeadmCluster) proxierAsDaemonSet(r *runbook) {
	r.do("muster bundle extract muster-proxier-image")
	for _, m := range k.machines {
		r.upload(r.t, filepath.Join(r.dir, "muster-proxier-image.tar"), m, "muster-proxier-image.tar")
		r.asRoot(m, "ctr -n k8s.io images import - < muster-proxier-image.tar", ".tar", ".tar >/dev/null")
	}
	r.blockAsRoot("cp-1", "get configmap kube-proxy")
	r.upload(r.t, "../../deploy/muster-proxier.yaml", "cp-1", "deploy/muster-proxier.yaml")
	r.asRoot("cp-1", "kubectl apply -f deploy/muster-proxier.yaml")
	r.kubectl(r.t, "-n", "kube-system", "rollout", "status", "daemonset/muster-proxier", "--timeout=3m")
	r.blockAsRoot("cp-1", "delete daemonset kube-proxy")
	r.awaitAsRoot("cp-1", "kubectl -n kube-system logs -l app.kubernetes.io/name=muster-proxier --tail=-1 | grep '"+takenOver+"'", takenOver, len(k.machines))
	k.awaitAnswers(r.t, r.user)
}

// proxierAsService uses the ConfigMap of the first runbook.
func (k kubeadmCluster) proxierAsService(r *runbook) {
	r.blockAsRoot("cp-1", "kubeadm kubeconfig user")
	r.do("muster bundle extract muster-proxier")
	const unit = "templates/testdata/muster-proxier.service.golden"
	for _, m := range k.machines {
		for _, file := range []string{"proxier.yaml", "proxier.kubeconfig"} {
			r.on(r.t, m, "umask 077; "+writeFile("/etc/muster/"+file, r.on(r.t, "cp-1", "cat "+file)))
		}
		r.upload(r.t, filepath.Join(r.dir, "muster-proxier"), m, "/opt/muster/bin/muster-proxier")
		r.upload(r.t, "../../"+unit, m, unit)
		r.blockAsRoot(m, unit, "$NODE_IP", k.address(m))
	}
	r.asRoot("cp-1", "kubectl -n kube-system delete daemonset,configmap kube-proxy")
	for _, m := range k.machines {
		r.awaitAsRoot(m, "journalctl -u muster-proxier -o cat | grep '"+takenOver+"'", takenOver, 1)
	}
	k.awaitAnswers(r.t, r.user)
}

func (k kubeadmCluster) backToKubeProxy(r *runbook, stopProxier func()) {
	r.blockAsRoot("cp-1", "back.yaml")
	stopProxier()
	r.muster(r.t, "bundle", "extract", "muster-proxier", "--to", r.dir)
	for _, m := range k.machines {
		r.upload(r.t, filepath.Join(r.dir, "muster-proxier"), m, "/usr/local/bin/muster-proxier")
		r.asRoot(m, "muster-proxier --cleanup")
	}
	r.asRoot("cp-1", "kubeadm init phase addon kube-proxy --config back.yaml")
	r.awaitAsRoot("cp-1", "kubectl -n kube-system rollout status daemonset/kube-proxy", "successfully rolled out", 1)
	k.awaitAnswers(r.t, r.user)
}

// backToKubeadm restores the snapshot, because the adoption is complete.
func (k kubeadmCluster) backToKubeadm(r *runbook) {
	t := r.t
	const (
		snapshot = "/var/lib/etcd/kubeadm-snapshot.db"
		kept     = "/etc/kubernetes/kubeadm"
	)
	member := []string{"NAME", "cp-1", "ADDRESS", k.address("cp-1"), "MEMBERS", "cp-1=https://" + k.address("cp-1") + ":2380"}
	r.muster(t, "backup", "create", "--to", t.TempDir())
	r.on(t, "cp-1", "test -f "+kept+"/etc/kubernetes/manifests/etcd.yaml -a ! -e /etc/kubernetes/manifests/etcd.yaml -a ! -e /etc/muster/adopting")
	r.without("cp-1", snapshot, func() {
		r.blockFails("cp-1", "etcdutl", "test -d /var/lib/etcd/member && systemctl is-active etcd", member...)
	})
	r.blockAsRoot("cp-1", "etcdutl", member...)
	r.blockFails("cp-1", "etcdutl", "cd /var/lib/etcd && test -d member && test ! -e member.muster/member", member...)
	r.without("w-1", kept, func() {
		r.blockFails("w-1", kept, "test -d /var/lib/muster && systemctl is-active kubelet")
	})
	r.on(t, "w-1", "touch /etc/systemd/system/kube-vip.service")
	r.blockAsRoot("w-1", kept) // and again below, as after an interruption
	r.on(t, "w-1", "rm /etc/systemd/system/kube-vip.service")
	for _, m := range k.machines {
		r.blockAsRoot(m, kept)
		must(t, r.lab.Reboot(t.Context(), m))
	}
	// The snapshot says that all pods are ready, so only their answers show that the cluster works.
	k.awaitAnswers(t, r.user)
	r.awaitAsRoot("cp-1", "kubectl get nodes", " Ready ", len(k.machines))
	r.awaitAsRoot("cp-1", "kubectl -n kube-system get pods", "-cp-1 ", 4)
	r.kubectl(t, "-n", "kube-system", "delete", "daemonset", "kube-proxy")
	r.blockAsRoot("cp-1", "cluster.yaml")
	r.kubectl(t, "-n", "kube-system", "rollout", "status", "daemonset/kube-proxy", "--timeout=5m")
	r.kubectl(t, "get", "secret", "before")
	r.kubectl(t, "exec", "client", "--", "hostname")
	r.kubectl(t, "scale", "deployment/hello", "--replicas=3")
	r.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
	for _, m := range k.machines {
		if left := r.on(t, m, "readlink /proc/[0-9]*/exe | grep ^/opt/muster/; systemctl --failed --no-legend"); left != "" {
			t.Errorf("%s has programs of muster, or failed units: %s", m, left)
		}
	}
}
