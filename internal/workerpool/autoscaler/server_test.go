// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/autoscalertest"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
)

const file = `
apiVersion: muster/v1
cluster: demo
kubernetes: 1.37.3
hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]
pools:
- name: batch
  max: 3
  subnet: 192.0.2.0/24
  driver: machines
  ssh: {key: pool-key}
  capacity: {cpu: 2, memory: 4Gi, disk: 100Gi}
  kubelet: {maxPods: 50, systemReserved: {cpu: 30m}}
  labels: {tier: batch}
  taints: ["batch:NoSchedule"]
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect starts a server with some records, and returns a client with a certificate of its CA.
func connect(t *testing.T, as pki.Request, records workerpool.Records) (autoscalertest.Client, *steptest.API) {
	inv, err := inventory.ParseStored([]byte(file))
	must(t, err)
	ca, caKey, err := pki.NewCA("test", time.Now(), 2*pki.LeafValidity)
	must(t, err)
	issue := func(r pki.Request) (cert, key []byte) {
		private, err := pki.NewKey()
		must(t, err)
		csr, noCSR := pki.CSR(private, r)
		key, noKey := pki.EncodeKey(private)
		cert, err = pki.Sign(ca, caKey, csr, r, time.Now())
		must(t, errors.Join(noCSR, noKey, err))
		return cert, key
	}
	dir, own := t.TempDir(), pki.PodServer(kube.System, workerpool.Program)
	cert, key := issue(own)
	for name, text := range map[string][]byte{own.CertFile(): cert, own.KeyFile(): key, own.CA.CertFile(): ca} {
		must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	api := steptest.NewAPI(t)
	p := Provider{Inventory: inv, Store: store.Store{API: api}, Recent: func() *workerpool.Records { return &records }}
	must(t, p.Store.Create(t.Context(), records))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(serve(listener, dir, p))
	cert, key = issue(as)
	c, err := autoscalertest.Dial(func(context.Context) (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) }, cert, key, ca)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c, api
}

var theAutoscaler = pki.PodClient(kube.System, workerpool.Autoscaler)

func wantCode(t *testing.T, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestScaleUpFromZero(t *testing.T) {
	c, _ := connect(t, theAutoscaler, workerpool.Records{})
	ctx := t.Context()
	must(t, c.Increase(ctx, "batch", 3))
	wantCode(t, c.Increase(ctx, "batch", 1), codes.OutOfRange)
	wantCode(t, c.Increase(ctx, "batch", -1), codes.InvalidArgument)
	wantCode(t, c.Increase(ctx, "other", 1), codes.NotFound)
	must(t, c.Decrease(ctx, "batch", -1))
	groups, err := c.Loop(ctx, &autoscalertest.Node{Name: "cp-1"})
	must(t, err)
	g := groups["batch"]
	if s := g.Template.Status; s.Capacity.Memory().String() != "4Gi" || s.Conditions[0].Status != "True" || g.Template.Name == "" {
		t.Errorf("%+v", g.Template)
	}
	free := g.Template.Status.Allocatable
	got := fmt.Sprintln(g.Min, g.Target, g.Max, g.Nodes, free.Cpu(), free.Memory(), free.StorageEphemeral(), free.Pods(), g.Template.Labels["tier"], g.Template.Spec.Taints[0].ToString())
	if want := "0 2 3 [] 1900m 2972Mi 90Gi 50 batch batch:NoSchedule\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestScaleDown(t *testing.T) {
	c, api := connect(t, theAutoscaler, workerpool.Records{Pools: map[string]workerpool.Record{"batch": {Size: 3, Members: []workerpool.Member{
		{Name: "batch-0000000a", Phase: workerpool.Ready, Machine: workerpool.Machine{Name: "a"}},
		{Name: "batch-0000000b", Phase: workerpool.Ready, Machine: workerpool.Machine{Name: "b", ProviderID: "cloud://7"}},
		{Name: "batch-0000000c", Phase: workerpool.Creating, Machine: workerpool.Machine{Name: "c"}, Problem: "quota"},
	}}}})
	api.Add(kube.Volumes+"/data", "{spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [batch-0000000b]}]}]}}}}")
	ctx := t.Context()
	a, b := &autoscalertest.Node{Name: "batch-0000000a"}, &autoscalertest.Node{Name: "batch-0000000b"}
	impostor := &autoscalertest.Node{Name: "w-1", ProviderID: "muster://demo/batch-0000000a"}
	want := func(want string) {
		t.Helper()
		groups, err := c.Loop(ctx, a, b, impostor)
		must(t, err)
		got := fmt.Sprint(groups["batch"].Target, groups["batch"].Nodes)
		for _, i := range groups["batch"].Instances {
			got += fmt.Sprintf(" %s=%d", i.ID, i.Status.State)
			if e := i.Status.Error; e != nil {
				got += " " + e.Code + " " + e.Message
			}
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	wantCode(t, c.Decrease(ctx, "batch", -2), codes.InvalidArgument)
	wantCode(t, c.Delete(ctx, "batch", a, b), codes.FailedPrecondition)
	wantCode(t, c.Delete(ctx, "batch", impostor), codes.NotFound)
	want("3 [batch-0000000a batch-0000000b] muster://demo/batch-0000000a=1 cloud://7=1 muster://demo/batch-0000000c=2 CREATING_FAILED quota")
	for range 2 {
		must(t, c.Delete(ctx, "batch", a, &autoscalertest.Node{Name: "muster://demo/batch-0000000c"}))
	}
	want("1 [batch-0000000a batch-0000000b] muster://demo/batch-0000000a=3 cloud://7=1 muster://demo/batch-0000000c=3")
}

func TestPausedPoolsDoNotScale(t *testing.T) {
	c, _ := connect(t, theAutoscaler, workerpool.Records{Paused: "a drill"})
	_, err := c.Loop(t.Context())
	wantCode(t, err, codes.FailedPrecondition)
	if err := c.Increase(t.Context(), "batch", 1); err == nil || !strings.Contains(err.Error(), "a drill") {
		t.Error(err)
	}
}

func TestKubeletIsRefused(t *testing.T) {
	c, _ := connect(t, pki.Kubelet("w-1"), workerpool.Records{})
	wantCode(t, c.Increase(t.Context(), "batch", 1), codes.Unavailable)
}
