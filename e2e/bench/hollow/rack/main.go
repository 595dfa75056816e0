// SPDX-License-Identifier: Apache-2.0

//go:build ignore

// Command rack runs hollow nodes in one process: for each the kubelet of Kubernetes' kubemark, and the requests of
// muster's programs on a node. It is built in the module of the bundle's Kubernetes, which has what it imports.
package main

import (
	"context"
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/component-base/metrics/legacyregistry"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-client/pkg/fake"
	cadvisor "k8s.io/kubernetes/pkg/kubelet/cadvisor/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubemark"
)

type rack struct {
	server, dir, address, labels, ready string
	renew, report                       time.Duration
}

func main() {
	var r rack
	flag.StringVar(&r.server, "server", "", "URL of the API server")
	flag.StringVar(&r.dir, "certificates", "", "directory with ca.crt, and with NODE/PROGRAM.crt and .key")
	flag.StringVar(&r.address, "address", "", "address of this computer, which all nodes report")
	flag.StringVar(&r.labels, "labels", "", "labels of the nodes")
	flag.StringVar(&r.ready, "ready", "", "path that the balancer of a node requests")
	flag.DurationVar(&r.renew, "renew", 0, "interval of a Lease's renewals")
	flag.DurationVar(&r.report, "report", 0, "interval of the reports of a node's status")
	flag.Parse()
	prometheus.DefaultRegisterer = unread{prometheus.NewRegistry()}
	reflect.ValueOf(legacyregistry.DefaultGatherer).Elem().FieldByName("PromRegistry").Set(reflect.ValueOf(unread{prometheus.NewRegistry()}))
	for _, node := range flag.Args() {
		r.programs(node)
		go r.kubelet(node).Run(context.Background())
	}
	select {}
}

// unread replaces the registries of the process' metrics, in which a second kubelet would panic.
type unread struct{ *prometheus.Registry }

func (unread) MustRegister(...prometheus.Collector) {}

// must ends the process at an error, which the benchmark reports with the log.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// config has a connection of its own, as each program on each node has.
func (r rack) config(node, certificate string) *rest.Config {
	base := filepath.Join(r.dir, node, certificate)
	return &rest.Config{
		Host: r.server, QPS: 50, Burst: 100, ContentConfig: rest.ContentConfig{ContentType: runtime.ContentTypeProtobuf},
		Dial:            new(net.Dialer).DialContext, // clients without one share their transport
		TLSClientConfig: rest.TLSClientConfig{CAFile: filepath.Join(r.dir, "ca.crt"), CertFile: base + ".crt", KeyFile: base + ".key"},
	}
}

// kubelet is that of k8s.io/kubernetes/cmd/kubemark, without ports and without a socket to its fake runtime.
func (r rack) kubelet(node string) *kubemark.HollowKubelet {
	flags, config := kubemark.GetHollowKubeletConfig(&kubemark.HollowKubeletOptions{
		NodeName: node, MaxPods: 110, NodeLabels: must(labels.ConvertSelectorToLabelsMap(r.labels)),
	})
	var files syscall.Rlimit
	must(0, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	must(0, os.RemoveAll(flags.RootDirectory)) // it is in /tmp, where it would stay
	flags.RootDirectory, flags.NodeIP = must(os.MkdirTemp("", node)), r.address
	config.PodLogsDir = filepath.Join(flags.RootDirectory, "logs")
	config.EnableServer, config.MakeIPTablesUtilChains, config.StaticPodPath, config.MaxOpenFiles = false, false, "", int64(files.Max)
	config.NodeLeaseDurationSeconds, config.NodeStatusReportFrequency.Duration = int32(4*r.renew/time.Second), r.report
	config.SyncFrequency.Duration = time.Minute // as that of a real kubelet
	as := r.config(node, "kubelet-client")
	connection := must(rest.HTTPClientFor(as))
	client := must(kubernetes.NewForConfigAndClient(as, connection))
	as.QPS = -1
	heartbeat := must(kubernetes.NewForConfigAndClient(as, &http.Client{Transport: connection.Transport, Timeout: config.NodeStatusUpdateFrequency.Duration}))
	cri := fake.NewFakeRemoteRuntime()
	cri.RuntimeService.FakeStatus = &runtimeapi.RuntimeStatus{Conditions: []*runtimeapi.RuntimeCondition{
		{Type: runtimeapi.RuntimeReady, Status: true}, {Type: runtimeapi.NetworkReady, Status: true},
	}}
	return kubemark.NewHollowKubelet(flags, config, client, heartbeat,
		&cadvisor.Fake{NodeName: node}, cri.ImageService, cri.RuntimeService, cm.NewStubContainerManager())
}

// programs requests what flanneld, the reconciler, the proxier and the balancer of a node do. Answers are not decoded.
func (r rack) programs(node string) {
	const nodes, slices = "/api/v1/nodes?watch=1", "/apis/discovery.k8s.io/v1/endpointslices?watch=1"
	const servers = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?watch=1&fieldSelector=metadata.name%3Dkubernetes"
	for _, p := range []struct {
		certificate, accept string
		watches             []string
	}{
		{"flannel", runtime.ContentTypeProtobuf, []string{nodes}},
		{"flannel", runtime.ContentTypeJSON, []string{nodes}},
		{"proxier", runtime.ContentTypeProtobuf, []string{nodes, slices, "/api/v1/services?watch=1"}},
		{"balancer", runtime.ContentTypeJSON, []string{servers}},
	} {
		client := must(rest.HTTPClientFor(r.config(node, p.certificate)))
		for _, path := range p.watches {
			go wait.JitterUntil(func() { r.get(client, path, p.accept) }, 2*time.Second, 2, true, wait.NeverStop)
		}
	}
	anonymous := rest.AnonymousClientConfig(r.config(node, ""))
	anonymous.NextProtos = []string{"http/1.1"}
	checker := must(rest.HTTPClientFor(anonymous))
	go wait.JitterUntil(func() { r.get(checker, r.ready, "*/*") }, 1600*time.Millisecond, 0.5, true, wait.NeverStop)
}

func (r rack) get(client *http.Client, path, accept string) {
	request := must(http.NewRequest(http.MethodGet, r.server+path, nil))
	request.Header.Set("Accept", accept)
	answer, err := client.Do(request)
	if err != nil {
		return // as while the API is overloaded
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden {
		panic("GET " + path + ": " + answer.Status) // the load would be missing
	}
	_, _ = io.Copy(io.Discard, answer.Body)
}
