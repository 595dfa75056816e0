// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bufio"
	"errors"
	"go/build"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/lab"
)

// otherNetwork is a cluster with Calico or Cilium, built from its module.
type otherNetwork struct {
	*user
	built string   // directory with images.tar and the source
	nodes []string // that have the network: w-1, and another one
}

func newOtherNetwork(t *testing.T, name, otherNode string, machines ...lab.Machine) otherNetwork {
	script, err := filepath.Abs("testdata/networks/" + name + ".sh")
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "sh", "-eu", script)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return otherNetwork{newUser(t, lab.Spec{Name: "e2e-" + name, Machines: machines}), cmd.Dir, []string{"w-1", otherNode}}
}

// sendImages runs a command on machines, with an archive as its input.
func (n otherNetwork) sendImages(t *testing.T, archive, command string, machines ...string) {
	var all errgroup.Group
	for _, machine := range machines {
		all.Go(func() error {
			images, err := os.Open(filepath.Join(n.built, archive))
			if err != nil {
				return err
			}
			return errors.Join(n.lab.Stream(t.Context(), machine, command, images, io.Discard), images.Close())
		})
	}
	must(t, all.Wait())
}

const importImages = "ctr -n k8s.io images import --local "

// TestCalico installs Calico's manifest with the cluster, beside muster's proxier.
//
//verify:cores 2
func TestCalico(t *testing.T) {
	n := newOtherNetwork(t, "calico", "cp-1", lab.Machine{Name: "cp-1", Roles: []string{"control-plane", "etcd", "worker"}}, lab.Machine{Name: "w-1"})
	manifest, err := os.ReadFile(filepath.Join(n.built, "source/manifests/calico-vxlan.yaml"))
	must(t, err)
	manifest = regexp.MustCompile(`image: \S+/([\w-]+):\S+`).ReplaceAll(manifest, []byte("image: muster.local/$1:test"))
	file := n.fileWith(t, string(manifest))
	n.edit(t, "\nhosts:\n", "\nnetwork: {cni: custom, manifests: ["+file+"]}\nhosts:\n")
	n.exits(t, 0, "CALICO_IPV4POOL_CIDR=10.244.0.0/16", "check")
	manifest = regexp.MustCompile(`( +)# - name: CALICO_IPV4POOL_CIDR`).ReplaceAll(manifest, []byte(
		"$1- {name: CALICO_IPV4POOL_CIDR, value: 10.244.0.0/16}\n$1- {name: FELIX_MTUIFACEPATTERN, value: vec0}")) // it looks for names such as eth0
	must(t, os.WriteFile(file, manifest, 0o600))
	n.sendImages(t, "images.tar", "cat >/srv/images.tar && systemd-run sh -c 'until "+importImages+"/srv/images.tar; do sleep 3; done'", n.nodes...)
	t.Log(n.muster(t, "init"))
	n.muster(t, "sample")
	inOrder(t, []part{
		{"works", n.works},
		{"apply leaves it alone", func(t *testing.T) { n.applyNothing(t, n.nodes...) }},
		{"reboot", func(t *testing.T) {
			must(t, n.lab.Reboot(t.Context(), "w-1"))
			n.runsAgain(t, 3*time.Minute)
			n.works(t)
			n.muster(t, "drift")
		}},
		{"status finds that no pod starts", func(t *testing.T) {
			n.on(t, "w-1", "rm /var/lib/calico/nodename")
			n.exits(t, 1, "/var/lib/calico/nodename", "status")
		}},
	})
}

// TestCilium installs Cilium's chart beside muster's proxier, and then in its place. The agent needs a JIT compiler
// for eBPF, so the workers are emulated. The control plane is not, and has no pod network.
//
//verify:release
//verify:cores 2
//verify:uses internal/bundle/modules/helm
func TestCilium(t *testing.T) {
	t.Setenv("MUSTER_BUNDLE", filepath.Join(t.TempDir(), "bundle"))
	n := newOtherNetwork(t, "cilium", "w-2", lab.Machine{Name: "cp-1"}, lab.Machine{Name: "w-1", System: "emulated"}, lab.Machine{Name: "w-2", System: "emulated"})
	n.sshConfig(t, "ConnectTimeout 100\n") // a login to a busy worker takes more than 15 seconds
	n.muster(t, "bundle", "build", "--only", "helm")
	n.muster(t, "bundle", "extract", "helm", "--to", n.dir)
	n.edit(t, "\nhosts:\n", "\nnetwork: {cni: custom}\nhosts:\n")
	t.Log(n.muster(t, "init"))
	n.sendImages(t, "images.tar", importImages+"-", "cp-1", "w-1", "w-2")
	n.muster(t, "bundle", "extract", "agnhost", "--to", n.built)
	n.sendImages(t, "agnhost.tar", importImages+"-", n.nodes...)
	n.kubectl(t, "label", "nodes", "w-1", "w-2", "cilium=yes")
	n.serveCompiler(t)
	install := func(t *testing.T, replacement string) {
		n.client(t, "helm", "upgrade", "--install", "cilium", filepath.Join(n.built, "source/install/kubernetes/cilium"), kubeSystem,
			"--values=testdata/networks/cilium.yaml", "--set=rollOutCiliumPods=true,kubeProxyReplacement="+replacement)
		n.kubectl(t, "rollout", "status", "daemonset/cilium", kubeSystem, "--timeout=30m")
		n.kubectl(t, "wait", "--for=condition=Ready", "pods", "-l", "k8s-app=kube-dns", kubeSystem, "--timeout=10m")
		n.runsAgain(t, 3*time.Minute, n.nodes...) // a ready agent still loads its programs
	}
	inOrder(t, []part{
		{"with the proxier", func(t *testing.T) {
			install(t, "false")
			n.works(t)
		}},
		{"without it", func(t *testing.T) {
			install(t, "true")
			n.edit(t, "cni: custom", "cni: custom, proxy: none")
			t.Log(n.muster(t, "apply"))
			n.on(t, "w-1", `test -z "$(ipvsadm --save -n)"`)
			n.works(t)
		}},
		{"apply leaves it alone", func(t *testing.T) {
			n.exits(t, 0, "nothing written", "apply")
			n.exits(t, 0, "1 of 1", "status", "w-1", "w-2")
		}},
	})
}

// sshConfig gives muster a home directory with this OpenSSH configuration. All caches stay where they are.
func (n otherNetwork) sshConfig(t *testing.T, text string) {
	cache, err := os.UserCacheDir()
	must(t, err)
	home := t.TempDir()
	must(t, os.Mkdir(filepath.Join(home, ".ssh"), 0o700))
	must(t, os.WriteFile(filepath.Join(home, ".ssh", "config"), []byte(text), 0o600))
	n.env = append(n.env, "HOME="+home, "XDG_CACHE_HOME="+cache, "GOPATH="+build.Default.GOPATH)
}

// serveCompiler runs clang on this computer for Cilium's agents. Emulated, it needs more than the five
// minutes after which they cancel it.
func (n otherNetwork) serveCompiler(t *testing.T) {
	const compile = `read -r headers arguments; echo $headers | base64 -d | tar -C compiler -x 2>/dev/null; exec chroot compiler clang-19 $arguments`
	listener := n.listen(t, "10.77.0.1:3632")
	var served sync.WaitGroup
	t.Cleanup(func() { listener.Close(); served.Wait() })
	served.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			request, err := bufio.NewReader(conn).ReadString('\n')
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", compile)
			cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = n.built, strings.NewReader(request), conn, t.Output()
			if err := errors.Join(err, cmd.Run()); err != nil {
				t.Log("clang:", err) // the agent tries again
			}
			conn.Close()
		}
	})
}

// works runs the connectivity test, and has the network enforce a NetworkPolicy.
func (n otherNetwork) works(t *testing.T) {
	n.allConnect(t, 1450, n.nodes...)
	if left := n.kubectl(t, "get", "pods", kubeSystem, "-l", "muster/test", "-o", "name"); left != "" {
		t.Errorf("the test has left %s", left)
	}
	pods, err := os.ReadFile("testdata/policies.yaml")
	must(t, err)
	n.kubectl(t, "apply", "-f", n.fileWith(t, strings.ReplaceAll(string(pods), "cp-1", n.nodes[1])))
	n.kubectl(t, "wait", "--for=condition=Ready", "pods", "--all", "-n", "guarded", "--timeout=10m")
	n.policy(t, "guarded", "friends", friendsPolicy)
	n.open(t, "friend", "near far")
	n.kubectl(t, "label", "pod", "near", "-n", "guarded", "friend=yes")
	n.open(t, "friend near", "far")
	n.kubectl(t, "delete", "pods", "--all", "-n", "guarded")
}
