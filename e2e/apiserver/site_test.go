// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/volumes/controller"
	"github.com/muster-project/muster/internal/daemon/volumes/node"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/internal/volumes"
)

// site has the controller of volumes, and three nodes on addresses of loopback. They have no kubelets.
type site struct {
	testing.TB
	dir, name  string
	store      volumes.Store
	controller controller.Controller
	stopNode   map[string]func()
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// background runs a function until the one that it returns is called, or the test ends.
func (s *site) background(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	return stop
}

func newSite(t testing.TB, name string) *site {
	needtest.Root(t)
	s := &site{TB: t, dir: t.TempDir(), name: name, store: volumes.Store{API: server.API, As: server.As}, stopNode: map[string]func(){}}
	rights, err := addons.VolumesRBAC()
	s.must(err)
	objects := []string{"{apiVersion: v1, kind: Namespace, metadata: {name: " + name + "}}"}
	for _, o := range rights.Objects {
		objects = append(objects, string(o.YAML))
	}
	server.Kubectl(t, "---\n"+strings.Join(objects, "\n---\n"), "apply", "-f", "-")
	t.Cleanup(func() {
		server.Kubectl(t, "", "delete", "-n", kube.System, "configmaps", "-l", "muster/volumes")
		server.Kubectl(t, "", "delete", "nodes", "a", "b", "c", "--ignore-not-found")
		all, _ := kube.List[kube.Any](s.store.Get(context.Background()), kube.Volumes) // the next test reports what is left
		for _, v := range all {
			s.must(s.store.Detach(context.Background(), v.Metadata.Name))
		}
	})
	as, err := server.Issue("volume-controller", pki.VolumeController())
	s.must(errors.Join(err, os.MkdirAll(s.path(runtime.GOARCH), 0o700), os.Mkdir(s.path("destination"), 0o700), os.Symlink(server.Restic(), s.path(runtime.GOARCH, "restic"))))
	s.controller = controller.Controller{
		API: &local.API{Path: filepath.Clean}, As: as, Every: time.Hour, Programs: s.dir, Work: s.dir, Metrics: s.path("metrics"), Log: log.New(t.Output(), "", 0),
		Backups: backup.Config{Host: "a", Keep: 2, Recipients: []string{phasestest.Recipient}},
	}
	for i, name := range []string{"a", "b", "c"} {
		s.startNode(name, fmt.Sprint("127.0.0.", i+1))
	}
	return s
}

func (s *site) path(parts ...string) string {
	return filepath.Join(append([]string{s.dir}, parts...)...)
}

func (s *site) identity(name string) protocol.Identity {
	as, err := server.Issue("volumes-"+name, pki.VolumeServer(name))
	s.must(err)
	return protocol.Identity{CA: as.CA, Cert: as.Cert, Key: as.Key}
}

func (s *site) startNode(name, address string) {
	l, err := (&net.ListenConfig{}).Listen(s.Context(), "tcp", fmt.Sprint(address, ":", s.controller.Port))
	s.must(err)
	s.controller.Port = netip.MustParseAddrPort(l.Addr().String()).Port()
	service := node.Service{
		Identity: s.identity(name), Repositories: s.path(name, "repositories"), Programs: s.path(name), Work: s.path(name, "work"), Volumes: []string{s.path(name, "volumes")},
		Freezer: node.Freezer{Kubelet: s.path(name), Pods: s.path(name), Frozen: s.path(name)}, Log: s.controller.Log,
	}
	s.must(errors.Join(os.MkdirAll(service.Repositories, 0o700), os.MkdirAll(service.Work, 0o700), os.MkdirAll(service.Volumes[0], 0o700)))
	s.must(s.store.Send(s.Context(), kube.Call{Method: http.MethodPost, Path: kube.Nodes, Body: fmt.Appendf(nil, `{"metadata": {"name": %q, "labels": {"kubernetes.io/hostname": %[1]q}},
		"status": {"addresses": [{"type": "InternalIP", "address": %q}], "conditions": [{"type": "Ready", "status": "True"}]}}`, name, address)}))
	s.stopNode[name] = s.background(func(ctx context.Context) {
		defer poll.Every(200*time.Millisecond, func() {
			lease := kube.Lease{Metadata: kube.Meta{Name: name}}.Renewed(time.Now())
			path := kube.Object(kube.Leases, "kube-node-lease", name) + "?fieldManager=kubelet"
			_ = s.store.Send(ctx, kube.Call{Method: http.MethodPatch, Path: path, ContentType: "application/apply-patch+yaml", Body: lease}) // the node would be down
		})()
		if err := service.Serve(ctx, l); err != nil {
			s.Error(err)
		}
	})
}

func (s *site) start() (stop func()) {
	c := s.controller
	return s.background(c.Run)
}

// addVolume creates a bound claim with a directory of node a, which it returns.
func (s *site) addVolume() string {
	dir := s.path("a", "volumes", "data")
	s.must(os.Mkdir(dir, 0o750))
	server.Kubectl(s, fmt.Sprintf(`---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], local: {path: %q},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [a]}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: %[1]s, name: data}, spec: {volumeName: %[1]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`,
		s.name, dir), "create", "-f", "-")
	s.bound()
	return dir
}

// bound waits until the claim is bound, and returns its volume.
func (s *site) bound() volumes.Volume {
	s.Helper()
	server.Kubectl(s, "", "wait", "-n", s.name, "pvc/data", "--for=jsonpath={.status.phase}=Bound")
	return s.volume()
}

func (s *site) volume() volumes.Volume {
	survey, err := volumes.ReadSurvey(s.store.Get(s.Context()))
	s.must(err)
	return survey.Volumes[slices.IndexFunc(survey.Volumes, func(v volumes.Volume) bool { return v.Name() == s.name })]
}

func (s *site) run(t volumes.Task) error {
	_, err := s.store.Run(s.Context(), t, func(string) {})
	return err
}

func (s *site) backUp() volumes.Record {
	s.Helper()
	s.must(s.run(volumes.Task{Kind: volumes.BackUp}))
	return s.volume().Record
}

func (s *site) restoreTask() volumes.Task {
	v := s.volume()
	t := volumes.RestoreOf([]volumes.Volume{v})
	t.Lost, t.Node, t.Timeout = false, v.Node(), time.Minute
	return t
}

func (s *site) moveTask(to string) volumes.Task {
	t := volumes.MoveOf([]volumes.Volume{s.volume()}, time.Minute)
	t.Node = to
	return t
}
