// SPDX-License-Identifier: Apache-2.0

// Command kube-network-policies enforces the NetworkPolicies of a cluster on one node. It runs the
// controller of sigs.k8s.io/kube-network-policies, which decides about the first packet of each
// connection from or to a pod that a policy selects. That project's own program differs:
//
//   - It learns the addresses of new pods from NRI, a socket with which a program can change every
//     container, and restricts a pod only when the API has its address, which may be seconds after the
//     pod's first packet. This one reads what the CNI plugins have assigned, before the first container
//     starts.
//   - It judges DNS over UDP before IPVS has replaced the address of the Service, so that a policy
//     which allows connections to the pods of CoreDNS allows no query (--netfilter-bug-1766-fix). The
//     error of the kernel that it avoids in this way concerns NAT to one of several pods: IPVS sends
//     both queries of a resolver to the same one.
//   - It watches all pods of the cluster from each node, even if there is no policy.
//   - It continues without its rules if another program deletes them, as a restart of nftables.service
//     does, and when its controller has failed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
)

func main() {
	klog.InitFlags(nil)
	node := flag.String("node", "", "name of this node")
	listen := flag.String("listen", "127.0.0.1:10261", "address for /healthz, /readyz and /metrics")
	assigned := results{}
	flag.StringVar(&assigned.dir, "cni-results", "/var/lib/cni/results", "directory with the results of CNI plugins")
	flag.StringVar(&assigned.netns, "netns", "/run/netns", "directory with the network namespaces of pods")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, *node, *listen, assigned)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "kube-network-policies:", err)
		os.Exit(1)
	}
}

// run enforces policies until ctx ends. The rules stay in the kernel, so that the pods which they
// concern are not open until the next start: without this program no new connection of theirs is
// accepted.
func run(ctx context.Context, node, listen string, assigned results) error {
	if node == "" {
		return errors.New("--node is empty: set it to the name of this node")
	}
	client, err := newClient()
	if err != nil {
		return err
	}
	all := newPods(node)
	failed := make(chan error, 4)
	followPods := sync.OnceValue(func() error { return follow(ctx, client, all) })
	// Rules that were written without the pods would open them for a moment.
	policies, err := client.NetworkingV1().NetworkPolicies("").List(ctx, metav1.ListOptions{Limit: 1})
	if err == nil && len(policies.Items) > 0 {
		err = followPods()
	}
	if err != nil {
		return err
	}
	if err := assigned.read(all); err != nil {
		return err
	}
	go func() { failed <- assigned.follow(ctx, all) }()

	controller, start, err := newController(client, all, sync.OnceFunc(func() {
		if err := followPods(); err != nil {
			failed <- err
		}
	}))
	if err != nil {
		return err
	}
	start(ctx)
	// The controller deletes its rules when its context ends.
	go func() {
		failed <- errors.Join(errors.New("the controller has ended"), controller.Run(context.Background()))
	}()
	r := &rules{}
	go r.keep(ctx, all.repeat)
	go func() { failed <- serve(listen, r) }()
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}

func newClient() (*kubernetes.Clientset, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	config.AcceptContentTypes, config.ContentType = runtime.ContentTypeProtobuf+","+runtime.ContentTypeJSON, runtime.ContentTypeProtobuf
	return kubernetes.NewForConfig(config)
}

// follow keeps the list of pods as the API has it. It returns when the list is complete.
func follow(ctx context.Context, client kubernetes.Interface, all *pods) error {
	api := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithTransform(trim))
	handler, err := api.Core().V1().Pods().Informer().AddEventHandler(all)
	if err != nil {
		return err
	}
	api.Start(ctx.Done())
	if !cache.WaitForCacheSync(ctx.Done(), handler.HasSynced) {
		return context.Cause(ctx)
	}
	return nil
}

// newController returns the controller, and the function that starts what it reads from. onPolicy is called for
// each new NetworkPolicy.
func newController(client kubernetes.Interface, all *pods, onPolicy func()) (*networkpolicy.Controller, func(context.Context), error) {
	factory := informers.NewSharedInformerFactory(client, 0)
	factory.InformerFor(&v1.Pod{}, func(kubernetes.Interface, time.Duration) cache.SharedIndexInformer {
		return cache.NewSharedIndexInformer(all, &v1.Pod{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	})
	added := cache.ResourceEventHandlerFuncs{AddFunc: func(any) { onPolicy() }}
	if _, err := factory.Networking().V1().NetworkPolicies().Informer().AddEventHandler(added); err != nil {
		return nil, nil, err
	}
	c, err := networkpolicy.NewController(
		client, factory.Networking().V1().NetworkPolicies(), factory.Core().V1().Namespaces(), factory.Core().V1().Pods(),
		nil, nil, nil, nil, // for AdminNetworkPolicies, which send every packet of the host to the controller
		// NRIdisabled would make it crash with the first packet from outside (v0.8.0, GetPodFromIP of a
		// nil plugin). Without the socket it does without NRI.
		networkpolicy.Config{NodeName: all.node, QueueID: queue, NFTableName: table},
	)
	return c, func(ctx context.Context) { factory.Start(ctx.Done()) }, err
}

func serve(listen string, r *rules) error {
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.Handler())
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := r.ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	server := http.Server{Addr: listen, Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	return server.ListenAndServe()
}
