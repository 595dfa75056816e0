// SPDX-License-Identifier: Apache-2.0

package labcluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/poll"
)

const (
	namespace  = "default"
	server     = "server"
	serverPort = 8080
	clientPort = 8088
)

// netexec requests CPU time, because a busy host lets a BestEffort pod wait for longer than agnhost's timeout.
func netexec(image string) corev1.Container {
	return corev1.Container{
		Name: "netexec", Image: image, Args: []string{"netexec"},
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")}},
		ReadinessProbe: &corev1.Probe{
			ProbeHandler:   corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(serverPort)}},
			TimeoutSeconds: 5,
		},
	}
}

// Deploy creates a Service with a pod of agnhost on each worker.
func (s *Side) Deploy(ctx context.Context, image string) error {
	labels := map[string]string{"app": server}
	meta, selector := metav1.ObjectMeta{Name: server, Labels: labels}, &metav1.LabelSelector{MatchLabels: labels}
	deployment := &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
		Replicas: new(int32(len(s.Nodes) - 1)), Selector: selector,
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
			Containers: []corev1.Container{netexec(image)},
			TopologySpreadConstraints: []corev1.TopologySpreadConstraint{{
				MaxSkew: 1, TopologyKey: corev1.LabelHostname, LabelSelector: selector,
				WhenUnsatisfiable: corev1.DoNotSchedule, NodeTaintsPolicy: new(corev1.NodeInclusionPolicyHonor),
			}},
		}},
	}}
	if _, err := s.API.AppsV1().Deployments(namespace).Create(ctx, deployment, metav1.CreateOptions{}); err != nil {
		return err
	}
	service := &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Selector: labels, Ports: []corev1.ServicePort{{Port: serverPort}}}}
	_, err := s.API.CoreV1().Services(namespace).Create(ctx, service, metav1.CreateOptions{})
	return err
}

// DeployClient creates the pod that Load uses, on the first worker.
func (s *Side) DeployClient(ctx context.Context, image string) error {
	const allowHostPorts = `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}`
	if _, err := s.API.CoreV1().Namespaces().Patch(ctx, namespace, types.MergePatchType, []byte(allowHostPorts), metav1.PatchOptions{}); err != nil {
		return err
	}
	container := netexec(image)
	container.Ports = []corev1.ContainerPort{{ContainerPort: serverPort, HostPort: clientPort}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "client"}, Spec: corev1.PodSpec{NodeName: s.Nodes[1], Containers: []corev1.Container{container}}}
	_, err := s.API.CoreV1().Pods(namespace).Create(ctx, pod, metav1.CreateOptions{})
	return err
}

// Load has the client pod call the Service by its name until ctx ends. Each call has a DNS lookup, a new connection, and 5 seconds.
func (s *Side) Load(ctx context.Context, perSecond int) outage.Outage {
	transport := outage.DialErrors{Prefix: server + "-", RoundTripper: &http.Transport{DisableKeepAlives: true, DialContext: s.dial}}
	client := &http.Client{Timeout: 30 * time.Second, Transport: transport}
	url := fmt.Sprintf("http://%s/dial?host=%s.%s.svc.cluster.local.&port=%d&request=hostname", s.address(s.Nodes[1], clientPort), server, namespace, serverPort)
	return outage.Load(ctx, client, url, perSecond)
}

// Pods returns the pods of all namespaces.
func (s *Side) Pods(ctx context.Context) ([]corev1.Pod, error) {
	list, err := s.API.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// IsServer reports whether a pod is one of those that Deploy creates.
func IsServer(p corev1.Pod) bool { return p.Labels["app"] == server }

// IsDNS reports whether a pod is one of CoreDNS.
func IsDNS(p corev1.Pod) bool { return p.Labels["k8s-app"] == "kube-dns" }

// IsReady reports whether a pod gets the traffic of its Services.
func IsReady(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// Check returns an error unless all nodes are Ready, the pods of the Service and of CoreDNS are ready, and the last worker
// serves the log of a pod. That needs the API server, etcd, the kubelet and containerd.
func (s *Side) Check(ctx context.Context) error {
	nodes, err := s.API.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range nodes.Items {
		ready := func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}
		if !slices.ContainsFunc(n.Status.Conditions, ready) {
			return fmt.Errorf("node %s is not Ready", n.Name)
		}
	}
	pods, err := s.Pods(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(pods, IsServer) {
		return fmt.Errorf("%s has no pods", server)
	}
	for _, p := range pods {
		if (p.Namespace == namespace || IsDNS(p)) && !IsReady(p) {
			return fmt.Errorf("pod %s is not ready", p.Name)
		}
		if IsServer(p) && p.Spec.NodeName == s.Nodes[2] {
			logs := s.API.CoreV1().Pods(namespace).GetLogs(p.Name, &corev1.PodLogOptions{LimitBytes: new(int64(1))})
			if err := logs.Do(ctx).Error(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Await returns when Check passes.
func (s *Side) Await(ctx context.Context) error {
	return poll.Within(ctx, 5*time.Minute, func(string) {}, func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if err := s.Check(ctx); err != nil {
			return s.Name + ": " + err.Error(), nil //nolint:nilerr // it is what the wait is for
		}
		return "", nil
	})
}
