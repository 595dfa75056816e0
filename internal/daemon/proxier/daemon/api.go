// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/internal/version"
)

// api is a client for the used parts of the API. client-go's clientset has all
// kinds of objects, and would double the size of the program, on disk and in
// memory, on every node.
type api struct {
	services, slices, nodes, cidrs cache.ListerWatcher
	events                         eventWriter
	server                         string // its URL
	endpoint                       string // where clients outside the cluster reach the API; may be empty
}

// The requested Services and slices: the API server filters, so that objects for
// other proxies are not transferred.
const (
	servicesWithAddress = "spec.clusterIP!=" + corev1.ClusterIPNone
	servicesOfOurs      = "!service.kubernetes.io/service-proxy-name"
	slicesOfOurs        = "!" + corev1.IsHeadlessService + ",!service.kubernetes.io/service-proxy-name"
)

// connect creates the client. It sends no request.
func connect(c kubeClient) (*api, error) {
	config, err := clientConfig(c)
	if err != nil {
		return nil, fmt.Errorf("configure the client of the API server: %w", err)
	}
	clients := map[schema.GroupVersion]*rest.RESTClient{}
	for group := range groups() {
		if clients[group], err = clientFor(config, group); err != nil {
			return nil, fmt.Errorf("configure the client of the API server: %w", err)
		}
	}
	follow := func(group schema.GroupVersion, resource, labels, fields string) cache.ListerWatcher {
		return cache.NewFilteredListWatchFromClient(clients[group], resource, metav1.NamespaceAll,
			func(o *metav1.ListOptions) { o.LabelSelector, o.FieldSelector = labels, fields })
	}
	return &api{
		services: follow(corev1.SchemeGroupVersion, "services", servicesOfOurs, servicesWithAddress),
		slices:   follow(discoveryv1.SchemeGroupVersion, "endpointslices", slicesOfOurs, ""),
		nodes:    follow(corev1.SchemeGroupVersion, "nodes", "", ""),
		cidrs:    follow(networkingv1.SchemeGroupVersion, "servicecidrs", "", ""),
		events:   eventClient{clients[eventsv1.SchemeGroupVersion]},
		server:   config.Host,
	}, nil
}

// groups returns the used API groups, with the used types.
func groups() map[schema.GroupVersion][]runtime.Object {
	return map[schema.GroupVersion][]runtime.Object{
		corev1.SchemeGroupVersion:       {&corev1.Service{}, &corev1.ServiceList{}, &corev1.Node{}, &corev1.NodeList{}},
		discoveryv1.SchemeGroupVersion:  {&discoveryv1.EndpointSlice{}, &discoveryv1.EndpointSliceList{}},
		eventsv1.SchemeGroupVersion:     {&eventsv1.Event{}},
		networkingv1.SchemeGroupVersion: {&networkingv1.ServiceCIDR{}, &networkingv1.ServiceCIDRList{}},
	}
}

// clientConfig uses protobuf unless the file selects another format: lists of
// Services and slices have a third of the size of JSON, and are decoded faster.
func clientConfig(c kubeClient) (*rest.Config, error) {
	config, err := credentials(c.kubeconfig)
	if err != nil {
		return nil, err
	}
	config.ContentType, config.AcceptContentTypes = c.contentType, c.accept
	if c.accept == "" && c.contentType == protobuf {
		config.AcceptContentTypes = protobuf + ",application/json"
	}
	config.QPS, config.Burst = c.qps, c.burst
	config.UserAgent = "muster-proxier/" + version.Version
	scheme := runtime.NewScheme()
	for group, types := range groups() {
		scheme.AddKnownTypes(group, types...)
		metav1.AddToGroupVersion(scheme, group)
	}
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	return config, nil
}

// credentials returns an error that names the field of the file to correct: the
// library's error refers to variables that this program does not use.
func credentials(kubeconfig string) (*rest.Config, error) {
	if kubeconfig == "" {
		config, err := rest.InClusterConfig()
		if errors.Is(err, rest.ErrNotInCluster) {
			return nil, errors.New("clientConnection.kubeconfig is not set, and this process is not in a pod: set it to a kubeconfig file")
		}
		return config, err
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	switch {
	case clientcmd.IsEmptyConfig(err):
		return nil, fmt.Errorf("clientConnection.kubeconfig: %s has no current-context with a cluster", kubeconfig)
	case err != nil:
		return nil, fmt.Errorf("clientConnection.kubeconfig: %w", err)
	}
	return config, nil
}

func clientFor(config *rest.Config, group schema.GroupVersion) (*rest.RESTClient, error) {
	own := rest.CopyConfig(config)
	own.GroupVersion, own.APIPath = &group, "/apis"
	if group.Group == "" {
		own.APIPath = "/api"
	}
	return rest.RESTClientFor(own)
}

type eventClient struct{ client *rest.RESTClient }

func (c eventClient) write(ctx context.Context, e *eventsv1.Event) error {
	return c.client.Post().Namespace(e.Namespace).Resource("events").Body(e).Do(ctx).Error()
}
