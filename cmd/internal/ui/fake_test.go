// SPDX-License-Identifier: Apache-2.0

package ui_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/ui"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/testutil/uitest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/remote"
)

// fake is a cluster with a control plane and workers.
type fake struct {
	fleet.Cluster
	dead    string        // a worker that does not answer
	err     error         // of all verbs
	blocked chan struct{} // Status waits until it is closed
	says    string        // is part of all that hosts and the API return
	opened  atomic.Int32  // less closed
	tested  atomic.Int32
}

func newFake(t *testing.T, name string, workers int) *fake {
	t.Helper()
	file := "apiVersion: muster/v1\ncluster: " + name + "\nkubernetes: 1.37.3\nlabels: {tier: edge}\nnetwork: {pods: [10.128.0.0/12]}\n" +
		"hosts:\n- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}\n"
	for i := range workers {
		file += fmt.Sprintf("- {name: w-%d, address: 10.0.%d.%d, roles: [worker]}\n", i+1, 1+i/200, 1+i%200)
	}
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return &fake{Cluster: fleet.Cluster{Name: name, File: name + ".yaml", Labels: inv.Labels, Inventory: inv}}
}

// served is a server of fakes.
type served struct {
	links chan string
	stop  func()
}

func serve(t *testing.T, all ...*fake) served {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	links, ended := make(chan string, 10), make(chan error, 1)
	go func() {
		ended <- ui.Serve(ctx, ui.Options{
			AtOnce: 8, Link: func(url string) { links <- url }, Logf: func(string, ...any) {},
			Clusters: func() (list []fleet.Cluster, _ error) {
				for _, f := range all {
					list = append(list, f.Cluster)
				}
				return list, nil
			},
			Open: func(c fleet.Cluster) (ui.Cluster, func(), error) {
				f := all[slices.IndexFunc(all, func(f *fake) bool { return f.Name == c.Name })]
				f.opened.Add(1)
				return f, func() { f.opened.Add(-1) }, nil
			},
		})
	}()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(stop)
	return served{links, stop}
}

func login(t *testing.T, all ...*fake) *uitest.Client {
	t.Helper()
	return uitest.Login(t, <-serve(t, all...).links)
}

const day = 24 * time.Hour

var errDead = errors.New("connect to 10.0.1.2:22: no route to host")

func (f *fake) Status(ctx context.Context) (cluster.Status, error) {
	f.tested.Add(1)
	if f.blocked != nil {
		select {
		case <-f.blocked:
		case <-ctx.Done():
		}
	}
	ends := time.Now().Add(300 * day)
	st := cluster.Status{
		Etcd: &etcd.MemberList{}, Survival: &cluster.Survival{Serves: true, ControlPlanes: 1, Needed: []string{"cp-1"}}, Backup: &f.backups()[0],
		APIServers: []cluster.APIServer{{Host: "cp-1", Address: netip.MustParseAddrPort("10.0.0.11:6443"), State: balancer.Ready, ReadyOn: 3, Nodes: 3, Reason: f.says}},
	}
	for _, h := range f.Inventory.Hosts {
		one := cluster.Host{Name: h.Name, Node: "Ready", Version: "v1.37.3", Asked: true, Pod: &cluster.Pod{Starts: true, API: true, DNS: true}, CertificateEnds: &ends}
		if h.Name == f.dead {
			one = cluster.Host{Name: h.Name, Node: "NotReady", Findings: []diagnose.Finding{*diagnose.Unreachable(fmt.Errorf("%w%s", errDead, f.says))}}
		}
		st.Hosts = append(st.Hosts, one)
	}
	return st.Only(nil), f.err
}

func (f *fake) Units(context.Context, string) ([]inspect.Unit, error) {
	return []inspect.Unit{
		{Name: "containerd.service", State: "active", Sub: "running", Since: "Mon 09:00:03 UTC" + f.says, Memory: 60 << 20},
		{Name: "kubelet.service", State: "activating", Sub: "auto-restart", Restarts: 14},
	}, f.err
}

func (f *fake) Journal(_ context.Context, host, unit string, _ int) (string, error) {
	return unit + " starts on " + host + "\n\x1b[31mlogin\x1b[0m with password=hunter2\n" + f.says, f.err
}

func (f *fake) PodLog(_ context.Context, of inspect.Container, _ int, previous bool) (string, error) {
	return fmt.Sprintf("%v, previous: %v\nAuthorization: Bearer hunter2\n2026-12-26T10:13:27Z password: my hunter2\nuser \x1b]\n%s", of, previous, f.says), f.err
}

func (f *fake) Certificates(_ context.Context, hosts []string) (all []inspect.HostCertificates) {
	for _, name := range hosts {
		h := inspect.HostCertificates{Host: name}
		switch {
		case f.err != nil:
			h.Problem = f.err.Error()
		case name == f.dead:
			h.Problem = errDead.Error()
		default:
			h.Certificates = []renewal.Certificate{{
				Path: "/etc/kubernetes/pki/kubelet.crt", CA: "kubernetes", Names: []string{"system:node:" + name + f.says}, Keeper: renewal.Muster,
				From: time.Now().Add(-300 * day), Until: time.Now().Add(map[string]time.Duration{"cp-1": 300 * day, "w-1": 10 * day}[name] - day),
			}}
		}
		all = append(all, h)
	}
	return all
}

func (f *fake) EtcdMembers(context.Context) (etcd.MemberList, error) {
	return etcd.MemberList{Members: []etcd.Member{
		{ID: "8e9e05c52164694d", Name: "cp-1", Healthy: true, Leader: true, Version: "3.7.5", DBSize: 9 << 20, DBSizeInUse: 4 << 20},
		{ID: "91bc3c398fb3c146", Name: "cp-2", Learner: true, Problem: "connection refused" + f.says},
	}}, f.err
}

func (f *fake) backups() []cluster.Backup {
	return []cluster.Backup{{On: "cp-1", Entry: backup.Entry{
		Backup:   backup.File{Name: "monday.backup" + f.says, Size: 3 << 20},
		Manifest: backup.Manifest{Created: time.Now().Add(-150 * time.Minute), Restorable: true, Kubernetes: "1.37.3", Revision: 4711},
	}}}
}

func (f *fake) Backups(context.Context) ([]cluster.Backup, []string, error) {
	if f.err != nil {
		return nil, nil, f.err
	}
	return f.backups(), nil, nil
}

func (f *fake) Releases(context.Context) ([]inspect.Release, []*cluster.HostError) {
	if f.err != nil {
		return nil, []*cluster.HostError{{Host: "cp-1", Err: f.err}}
	}
	return []inspect.Release{
		{Artifact: "containerd", Version: "2.4.2" + f.says, InUse: []string{"cp-1", "w-1"}},
		{Artifact: "kubernetes", Version: "1.36.8", InUse: []string{"w-1"}, Kept: []string{"cp-1"}},
		{Artifact: "kubernetes", Version: "1.37.3", InUse: []string{"cp-1"}},
	}, nil
}

func (f *fake) History(ctx context.Context) ([]history.Run, error) { return f.Record(ctx, "") }

// Record returns a run in which the last worker fails.
func (f *fake) Record(context.Context, string) ([]history.Run, error) {
	if f.err != nil {
		return nil, f.err
	}
	run := history.Run{
		ID: "20261226-091500-k3x7", Operator: "ada@laptop" + f.says, Command: "muster apply", Version: "0.1.0", Begun: time.Now().Add(-3 * day), Seconds: 62,
		Outcome: history.Failed, Changed: 1, Hosts: []string{"cp-1"},
	}
	add := func(host, phase string, begin, seconds float64, needs ...history.TaskID) {
		run.Tasks = append(run.Tasks, history.Task{ID: history.TaskID(host + "/" + phase), Host: host, Phase: phase, Begin: begin, Seconds: seconds, Needs: needs})
	}
	add("cp-1", "cert", 0, 4)
	add("cp-1", "runtime", 0, 12)
	add("cp-1", "etcd", 4, 6, "cp-1/cert")
	add("cp-1", "control-plane", 10, 18, "cp-1/etcd")
	run.Tasks[3].Changes = []string{"restart kube-apiserver"}
	workers := f.Inventory.WithRole(inventory.Worker)
	for i, h := range workers {
		each := 34 / float64(len(workers))
		add(h.Name, "runtime", 0, 14+float64(i%5))
		add(h.Name, "kubelet", 28+float64(i)*each, each, "cp-1/control-plane", history.TaskID(h.Name+"/runtime"))
	}
	run.Tasks[len(run.Tasks)-1].Error = "kubelet does not start" + f.says
	return []history.Run{run}, nil
}

func (f *fake) API(context.Context) objects.Getter { return f }

// Get returns the file in testdata/api for a kind.
func (f *fake) Get(ctx context.Context, url string) ([]byte, error) {
	if strings.Contains(url, "metadata.name%3Dmigrate") {
		all, err := kube.List[json.RawMessage](func(path string) ([]byte, error) { return f.Get(ctx, path) }, kube.Pods)
		return fmt.Appendf(nil, `{"items": [%s]}`, all[2]), err
	}
	url, _, _ = strings.Cut(url, "?")
	data, err := os.ReadFile("testdata/api/" + path.Base(url) + ".json")
	if err != nil {
		data = []byte(`{"items": []}`)
	}
	fill := strings.NewReplacer("TIME", time.Now().Add(-150*time.Minute).Format(time.RFC3339), "SAYS", strings.ReplaceAll(f.says, `"`, `\"`))
	return []byte(fill.Replace(string(data))), f.err
}

func (f *fake) Explain(_ context.Context, node, namespace, name string) (string, error) {
	return fmt.Sprintf("frontend   10.96.3.7:80/tcp\nservice    %s/%s\nseen from  node %q\n%s", namespace, name, node, f.says), f.err
}

func (f *fake) Service(_ context.Context, to inspect.WayTo) (service.Report, error) {
	return service.Report{
		Links:    []service.Link{{Name: "name", State: service.OK, Says: fmt.Sprint("resolves on ", to.Hosts)}, {Name: "endpoints", State: service.Broken, Says: "none is ready" + f.says}},
		Findings: []diagnose.Finding{{Link: "endpoints", Says: "no pod is ready", Evidence: []string{"web-2 crashes"}, Remedy: "read its log"}},
	}, f.err
}

// Shell starts a real one on this computer.
func (f *fake) Shell(_ context.Context, in inspect.Container, size remote.Size) (remote.Terminal, error) {
	if f.err != nil {
		return nil, f.err
	}
	cmd := exec.Command("/bin/sh", "-i")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PS1=" + in.Pod + "$ "}
	file, err := pty.StartWithSize(cmd, &pty.Winsize{Cols: uint16(size.Columns), Rows: uint16(size.Rows)})
	return localShell{file, cmd.Process, sync.OnceValue(cmd.Wait)}, err
}

type localShell struct {
	*os.File
	process *os.Process
	wait    func() error
}

func (s localShell) Resize(to remote.Size) error {
	return pty.Setsize(s.File, &pty.Winsize{Cols: uint16(to.Columns), Rows: uint16(to.Rows)})
}

func (s localShell) Close() error {
	_, _ = s.process.Kill(), s.wait() // it may have ended
	return s.File.Close()
}

func (s localShell) Wait() error {
	var exit *exec.ExitError
	if errors.As(s.wait(), &exit) {
		return &remote.ExitError{Code: exit.ExitCode()}
	}
	return nil
}
