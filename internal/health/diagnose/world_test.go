// SPDX-License-Identifier: Apache-2.0

package diagnose_test

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/cri/critest"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// world is a host on which every link holds.
type world struct {
	*steptest.World
	as      kube.Credentials
	runtime *critest.Runtime
}

const name = "kubernetes.default.svc.cluster.local."

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{World: steptest.New(t), runtime: &critest.Runtime{}}
	// A socket's path has to be short.
	dir, err := os.MkdirTemp("", "dg")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	w.Host.Root = dir
	for _, unit := range []string{
		"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "muster-shim", "containerd", "kubelet", "flanneld", "muster-proxier", "muster-balancer",
	} {
		w.Write("/etc/systemd/system/"+unit+".service", 0o644, "[Service]\n")
		if err := w.Units.Restart(t.Context(), unit+".service"); err != nil {
			t.Fatal(err)
		}
	}
	w.runtime.Serve(t, w.Host.Path("/run/containerd/containerd.sock"))
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // of clients that only connect
	server.StartTLS()
	t.Cleanup(server.Close)
	w.Write("/ca.crt", 0o644, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	w.Write("/client.crt", 0o600, "")
	w.as = kube.Credentials{Server: server.URL, CA: "/ca.crt", Cert: "/client.crt"}
	w.API.Put("/readyz", "ok")
	return w
}

// stop has a unit end with a last word.
func (w *world) stop(unit, log string) {
	w.Units.Stop(unit)
	w.Exec.Journal[unit] = log
}

func (w *world) wait(c step.Condition) *diagnose.Finding {
	f := diagnose.Wait(w.T.Context(), w.Host, c)
	return &f
}

func (w *world) ready() *diagnose.Finding {
	return w.wait(apistep.Ready{As: w.as, Path: "/readyz", Timeout: time.Minute})
}

func (w *world) node(condition string) *diagnose.Finding {
	return w.wait(apistep.NodeReady{As: w.as, Node: "w-1", Condition: condition, Timeout: time.Minute})
}

// dns waits for CoreDNS, which has one pod.
func (w *world) dns(server netip.AddrPort, status string) *diagnose.Finding {
	w.API.Put("/api/v1/namespaces/kube-system/pods", `{"items": [{"metadata": {"name": "hello-1"}}, {"metadata":
		{"name": "coredns-6d4b-x7x2p", "namespace": "kube-system", "uid": "u1"}, "spec": {"nodeName": "w-1"}, "status": `+status+`}]}`)
	return w.wait(apistep.Resolves{As: w.as, Server: server, Name: name, Timeout: time.Minute})
}

// node is what the API says of a node with this status and spec.
func node(status, spec string) *diagnose.Finding { return parseNode(status, spec).Finding() }

func parseNode(status, spec string) diagnose.Node {
	var n diagnose.Node
	if err := json.Unmarshal([]byte(`{"metadata": {"name": "w-1"}, "spec": `+spec+`, "status": `+status+`}`), &n); err != nil {
		panic(err)
	}
	return n
}

// closedPort is an address where nobody listens.
func closedPort(t testing.TB) string {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

const crashing = `{"phase": "Running", "containerStatuses": [{"name": "coredns", "restartCount": 4,
	"state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 40s restarting failed container"}}, "lastState": {"terminated": {"exitCode": 1}}}]}`

// log is a file of a pod's log, as the runtime writes it.
func (w *world) log(line string) {
	w.Write("/var/log/pods/kube-system_coredns-6d4b-x7x2p_u1/coredns/3.log", 0o644, "2026-03-01T12:00:00.000000001Z stdout F "+strings.TrimSpace(line)+"\n")
}
