// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// ingress returns the add-on with some options, and its DaemonSet.
func ingress(t *testing.T, balancer inventory.LoadBalancer, options map[string][]string) (addons.Addon, *appsv1.DaemonSet) {
	t.Helper()
	known, _ := catalogue.Find(catalogue.Ingress)
	all := map[string][]string{}
	for _, o := range known.Options {
		all[o.Name] = o.Default
		if values, ok := options[o.Name]; ok {
			all[o.Name] = values
		}
	}
	a, err := addons.Switched(catalogue.Ingress, addons.Input{
		Inventory: inventory.Inventory{LoadBalancer: balancer, Addons: []inventory.Addon{{Name: catalogue.Ingress, Options: all}}},
		Images:    map[string]string{"traefik": "t"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return a, find[*appsv1.DaemonSet](t, a)
}

// The pods have the ports of their nodes that the checks of hosts and the documentation name.
func TestIngressPorts(t *testing.T) {
	_, set := ingress(t, inventory.LoadBalancer{}, nil)
	var ports []int
	for _, p := range set.Spec.Template.Spec.Containers[0].Ports {
		if p.HostPort != 0 {
			ports = append(ports, int(p.HostPort))
		}
		// Traefik compares the ports of a Gateway with its own.
		if p.HostPort != 0 && p.HostPort != p.ContainerPort {
			t.Errorf("port %d of the node is %d of the pod", p.HostPort, p.ContainerPort)
		}
	}
	if !slices.Equal(ports, catalogue.IngressPorts()) {
		t.Errorf("ports %v, want %v", ports, catalogue.IngressPorts())
	}
}

// Addresses are those of a Service, which only a cluster with a load balancer has.
func TestIngressAddresses(t *testing.T) {
	for _, c := range []struct {
		balancer inventory.LoadBalancer
		want     bool
	}{{inventory.LoadBalancer{}, false}, {pool, true}} {
		a, set := ingress(t, c.balancer, nil)
		service := slices.ContainsFunc(a.Objects, func(o addons.Object) bool { return o.Kind == "Service" })
		args := strings.Join(set.Spec.Template.Spec.Containers[0].Args, " ")
		if service != c.want || strings.Contains(args, "publishedService=") != c.want || strings.Contains(args, "statusAddress.service.name=") != c.want {
			t.Errorf("balancer %v: Service %t, arguments %s", c.balancer.Addresses, service, args)
		}
	}
}

func TestIngressOptions(t *testing.T) {
	_, usual := ingress(t, inventory.LoadBalancer{}, nil)
	if pod := usual.Spec.Template.Spec; len(pod.NodeSelector) != 1 || len(pod.Tolerations) != 0 {
		t.Errorf("without options it runs on %v, %v", pod.NodeSelector, pod.Tolerations)
	}
	_, set := ingress(t, inventory.LoadBalancer{}, map[string][]string{catalogue.NodeSelector: {"example.org/edge=yes", "fast="}, "httpsOnly": {"true"}, "default": {"false"}})
	pod := set.Spec.Template.Spec
	if value, ok := pod.NodeSelector["fast"]; pod.NodeSelector["example.org/edge"] != "yes" || value != "" || !ok || pod.Tolerations[0].Operator != corev1.TolerationOpExists {
		t.Errorf("it runs on %v, %v", pod.NodeSelector, pod.Tolerations)
	}
	for _, arg := range []string{"--entryPoints.web.http.redirections.entryPoint.to=websecure", "--providers.kubernetesIngress.ingressClass=traefik"} {
		if !slices.Contains(pod.Containers[0].Args, arg) || slices.Contains(usual.Spec.Template.Spec.Containers[0].Args, arg) {
			t.Errorf("%s is not there, or always", arg)
		}
	}
}

// Traefik and the kinds of the Gateway API are of one version.
func TestGatewayKindsFitTraefik(t *testing.T) {
	requirements, err := os.ReadFile("../internal/bundle/modules/traefik/go.mod")
	if err != nil {
		t.Fatal(err)
	}
	a, _ := ingress(t, inventory.LoadBalancer{}, nil)
	kinds := 0
	for _, o := range a.Objects {
		if kind, ok := typed(t, o).(*customKind); ok {
			kinds++
			version := decode(t, o, kind).Annotations["gateway.networking.k8s.io/bundle-version"]
			if !strings.Contains(string(requirements), "\tsigs.k8s.io/gateway-api "+version+" ") {
				t.Errorf("%s is of %q, which Traefik does not require", o.Name, version)
			}
		}
	}
	if kinds == 0 {
		t.Error("the add-on has no kinds")
	}
}
