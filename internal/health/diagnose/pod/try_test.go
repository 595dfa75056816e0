// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/steptest"
)

// tryAll has the host and a pod try connections to what answers and to what does not.
func tryAll(t *testing.T, p *pod.Pod, own netip.Addr) {
	t.Helper()
	echo := netip.AddrPortFrom(own, connectivity.EchoPort)
	away := netip.MustParseAddrPort("192.0.2.7:7")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	got := pod.Try(ctx, p, []connectivity.Attempt{
		{Way: connectivity.Echo, FromPod: true, To: echo},
		{Way: connectivity.Size, FromPod: true, To: echo},
		{Way: connectivity.Ping, To: netip.MustParseAddrPort("127.0.0.1:1")},
		{Way: connectivity.Echo, FromPod: true, To: away},
		{Way: connectivity.Size, FromPod: true, To: away},
		{Way: connectivity.Name, FromPod: true, To: away, Name: "kubernetes.default.svc.cluster.local."},
		{Way: "smoke", To: away},
	})
	want := []connectivity.Result{
		{}, {MTU: 9000, Full: 9000}, {}, {Cause: "network is unreachable"}, {Cause: "network is unreachable"}, {Cause: "network is unreachable"},
		{Cause: `there is no way "smoke" to test a connection`},
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("attempt %d: %+v, want %+v", i, got[i], want[i])
		}
	}
	if r := pod.Try(ctx, nil, []connectivity.Attempt{{Way: connectivity.Echo, FromPod: true, To: echo}}); r[0].Cause == "" {
		t.Error("a node without a test pod has tried a connection from it")
	}
}

// assigning adds to a new Service what the API server assigns.
type assigning struct{ *steptest.API }

func (a assigning) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	if c.Method == http.MethodPost && strings.HasSuffix(c.Path, "/services") {
		c.Body = []byte(strings.NewReplacer(`"type":`, `"clusterIPs": ["10.96.0.77", "2001:db8:2::77"], "type":`, `"port":7`, `"port":7, "nodePort": 30123`, `"port":9`, `"port":9, "nodePort": 30124`).Replace(string(c.Body)))
	}
	return a.API.Call(ctx, as, c)
}

func TestService(t *testing.T) {
	const services, slices = "/api/v1/namespaces/kube-system/services", "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices"
	w := steptest.New(t)
	w.Host.API = assigning{w.API}
	for name, created := range map[string]time.Time{"muster-test-lost": w.Clock.Add(-2 * time.Hour), "muster-test-other": w.Clock.Add(-time.Minute)} {
		body := fmt.Sprintf(`{"metadata": {"name": %q, "creationTimestamp": %q}}`, name, created.Format(time.RFC3339))
		if _, err := w.API.Call(t.Context(), kube.Credentials{}, kube.Call{Method: http.MethodPost, Path: services, Body: []byte(body)}); err != nil {
			t.Fatal(err)
		}
	}
	endpoints := []netip.Addr{netip.MustParseAddr("10.244.1.7"), netip.MustParseAddr("2001:db8:1::7"), netip.MustParseAddr("10.244.2.7")}
	spec := connectivity.ServiceSpec{Endpoints: endpoints, Nodes: map[netip.Addr]string{endpoints[0]: "w-1", endpoints[1]: "w-1", endpoints[2]: "w-2"}}
	s, created, err := pod.CreateService(t.Context(), w.Host, kube.Credentials{}, spec)
	if got := fmt.Sprint(created, err); got != "{"+s.Name()+" [10.96.0.77 2001:db8:2::77] 30123 30124} <nil>" {
		t.Fatalf("created %s", got)
	}
	if w.API.Object(services+"/muster-test-lost") != nil || w.API.Object(services+"/muster-test-other") == nil {
		t.Error("the Service of a lost test was not deleted, or that of a current one was")
	}
	for kind, want := range map[string]int{"ipv4": 2, "ipv6": 1} {
		slice := w.API.Object(slices + "/" + s.Name() + "-" + kind)
		if list, _ := slice["endpoints"].([]any); len(list) != want || strings.Count(fmt.Sprint(list), "nodeName:w-") != want {
			t.Errorf("the slice for %s: %v", kind, slice)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // after Ctrl-C
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
	for _, path := range []string{services + "/" + s.Name(), slices + "/" + s.Name() + "-ipv4", slices + "/" + s.Name() + "-ipv6"} {
		if w.API.Object(path) != nil {
			t.Errorf("%s is left", path)
		}
	}
}
