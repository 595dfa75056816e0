// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"bytes"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

const checksum = "0123456789abcdef"

func coreDNSInput() addons.CoreDNSInput {
	return addons.CoreDNSInput{
		Version: "1.15.0", Image: "muster.local/coredns:1.15.0", Checksum: checksum,
		ClusterIPs: []netip.Addr{netip.MustParseAddr("10.96.0.10")}, Domain: "cluster.local",
	}
}

func all(t *testing.T) []addons.Addon {
	t.Helper()
	var out []addons.Addon
	add := func(a addons.Addon, err error) {
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, a)
	}
	add(addons.BootstrapRBAC())
	add(addons.FlannelRBAC())
	add(addons.ApproverRBAC())
	add(addons.BalancerRBAC())
	add(addons.AddressesRBAC())
	add(addons.RuntimeClasses())
	add(addons.CoreDNS(coreDNSInput()))
	dual := coreDNSInput()
	dual.ClusterIPs = append(dual.ClusterIPs, netip.MustParseAddr("fd00:96::a"))
	dual.Replicas = 3
	a, err := addons.CoreDNS(dual)
	a.Name = "coredns-dual"
	add(a, err)
	add(addons.Sample("muster.local/agnhost:1.36.3"))
	return append(out, switched(t)...)
}

// switched has all add-ons of the catalogue but the named ones, in a cluster with two control planes.
func switched(t *testing.T, without ...string) []addons.Addon {
	t.Helper()
	in := addons.Input{Inventory: inventory.Inventory{Hosts: []inventory.Host{
		{Name: "cp-1", Roles: []inventory.Role{inventory.ControlPlane}}, {Name: "cp-2", Roles: []inventory.Role{inventory.ControlPlane}}, {Name: "w-1"},
	}, LoadBalancer: pool}, Images: map[string]string{}, Checksum: checksum, ServiceIPs: []netip.Addr{netip.MustParseAddr("10.96.0.11")}}
	var out []addons.Addon
	for _, known := range catalogue.All() {
		if slices.Contains(without, known.Name) {
			continue
		}
		one := inventory.Addon{Name: known.Name, Options: map[string][]string{}}
		for _, o := range known.Options {
			one.Options[o.Name] = o.Default
		}
		in.Inventory.Addons = append(in.Inventory.Addons, one)
		for _, i := range known.Images {
			in.Images[i.Artifact] = "muster.local/" + i.Artifact + ":1.0.0"
		}
		a, err := addons.Switched(known.Name, in)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, a)
	}
	return out
}

// Each program of an add-on is limited, has only the rights of its own account, and runs on the
// hosts that the catalogue has for its images, as no other host has these.
func TestAddonsAreConfined(t *testing.T) {
	hosts := map[string]catalogue.Hosts{}
	for _, known := range catalogue.All() {
		for _, i := range known.Images {
			hosts["muster.local/"+i.Artifact+":1.0.0"] = i.Hosts
		}
	}
	for _, a := range switched(t) {
		for _, o := range a.Objects {
			template, ok := podTemplate(t, o)
			if !ok {
				continue
			}
			pod := template.Spec
			_, planes := pod.NodeSelector["node-role.kubernetes.io/control-plane"]
			if pod.PriorityClassName == "" || pod.ServiceAccountName == "" && *pod.AutomountServiceAccountToken {
				t.Errorf("%s: %s has no priority or no account of its own", a.Name, o.Name)
			}
			for _, c := range pod.Containers {
				if want, ok := hosts[c.Image]; !ok || planes != (want == catalogue.ControlPlanes) {
					t.Errorf("%s: the image %s is on %q, and the pods run on control planes only: %t", a.Name, c.Image, want, planes)
				}
				known, _ := catalogue.Find(a.Name) // one that a cluster gets unasked must not preempt its pods
				if r := c.Resources; r.Requests.Cpu().IsZero() != known.Default || r.Requests.Memory().IsZero() != known.Default || r.Limits.Memory().IsZero() {
					t.Errorf("%s: %s: resources %v", a.Name, c.Name, c.Resources)
				}
				network := a.Name == "metallb" || a.Name == catalogue.NetworkPolicies
				if s := c.SecurityContext; len(s.Capabilities.Add) > 0 && !network || *s.AllowPrivilegeEscalation || !*s.ReadOnlyRootFilesystem || s.Capabilities.Drop[0] != "ALL" {
					t.Errorf("%s: %s: security context %+v", a.Name, c.Name, s)
				}
			}
		}
	}
}

func podTemplate(t *testing.T, o addons.Object) (corev1.PodTemplateSpec, bool) {
	t.Helper()
	switch into := typed(t, o).(type) {
	case *appsv1.Deployment:
		return decode(t, o, into).Spec.Template, true
	case *appsv1.DaemonSet:
		return decode(t, o, into).Spec.Template, true
	}
	return corev1.PodTemplateSpec{}, false
}

// A new image under the same name replaces the pods, also while one is on a dead node, and none of them
// keeps an upgrade from draining its node.
func TestPodsCanBeUpgraded(t *testing.T) {
	dns, err := addons.CoreDNS(coreDNSInput())
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range slices.Concat(switched(t), switched(t, catalogue.LocalPath), []addons.Addon{dns}) {
		for _, o := range a.Objects {
			template, ok := podTemplate(t, o)
			if !ok {
				continue
			}
			if template.Annotations["muster/images"] != checksum {
				t.Errorf("%s: the pods of %s have the annotations %v", a.Name, o.Name, template.Annotations)
			}
			hasClaim := slices.ContainsFunc(template.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
			if recreates := bytes.Contains(o.YAML, []byte("type: Recreate")); recreates != hasClaim {
				t.Errorf("%s: %s has a claim: %t, and waits for its previous pod: %t", a.Name, o.Name, hasClaim, recreates)
			}
			safe := strings.Split(template.Annotations["cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"], ",")
			for _, v := range template.Spec.Volumes {
				if v.EmptyDir != nil && !slices.Contains(safe, v.Name) {
					t.Errorf("%s: the volume %s of %s can keep its node from being drained", a.Name, v.Name, o.Name)
				}
			}
		}
	}
}

// It is root for the network alone, and only reads files of the host.
func TestNetworkPoliciesHasOneRight(t *testing.T) {
	i := slices.IndexFunc(switched(t), func(a addons.Addon) bool { return a.Name == catalogue.NetworkPolicies })
	set := find[*appsv1.DaemonSet](t, switched(t)[i])
	pod := set.Spec.Template.Spec
	c := pod.Containers[0]
	if rights := c.SecurityContext.Capabilities.Add; !slices.Equal(rights, []corev1.Capability{"NET_ADMIN"}) || c.SecurityContext.Privileged != nil || pod.HostPID {
		t.Errorf("rights: %+v", c.SecurityContext)
	}
	for _, m := range c.VolumeMounts {
		if !m.ReadOnly {
			t.Errorf("it can write to %s", m.MountPath)
		}
	}
	if len(pod.Tolerations) != 1 || pod.Tolerations[0].Key != "" || pod.PriorityClassName != "system-node-critical" {
		t.Errorf("some nodes may lack it: %+v, %s", pod.Tolerations, pod.PriorityClassName)
	}
}

// The provisioner reads its two files when it runs, and refuses some fields of the pod
// (util.go, validateHelperPodTemplate).
func TestLocalPathConfiguration(t *testing.T) {
	i := slices.IndexFunc(switched(t), func(a addons.Addon) bool { return a.Name == "local-path" })
	files := find[*corev1.ConfigMap](t, switched(t)[i]).Data
	var config struct {
		NodePathMap []struct {
			Node  string
			Paths []string
		}
		SetupCommand, TeardownCommand string
	}
	if err := yaml.UnmarshalStrict([]byte(files["config.json"]), &config); err != nil || config.NodePathMap[0].Paths[0] != "/var/lib/muster-volumes" {
		t.Errorf("%+v, %v", config, err)
	}
	var pod corev1.Pod
	if err := yaml.UnmarshalStrict([]byte(files["helperPod.yaml"]), &pod); err != nil {
		t.Fatal(err)
	}
	c := pod.Spec.Containers[0]
	if len(pod.Spec.Containers) != 1 || c.Name != "helper-pod" || pod.Spec.ServiceAccountName != "" || len(pod.Spec.Volumes)+len(c.VolumeMounts)+len(c.SecurityContext.Capabilities.Add) > 0 ||
		c.Image != find[*appsv1.Deployment](t, switched(t)[i]).Spec.Template.Spec.Containers[0].Image {
		t.Errorf("%+v", pod.Spec)
	}
}

// apiService has the fields of an APIService that muster writes
// (k8s.io/kube-aggregator/pkg/apis/apiregistration/v1).
type apiService struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Group, Version string
		Service        struct {
			Namespace, Name string
			Port            int32
		}
		CABundle                              []byte `json:"caBundle"`
		GroupPriorityMinimum, VersionPriority int32
	}
}

// filled returns an object with a certificate for each reference to a CA.
func filled(t *testing.T, o addons.Object) []byte {
	t.Helper()
	text, err := pki.FillReferences(string(o.YAML), func(file string) ([]byte, error) { return []byte("content of " + file), nil })
	if err != nil {
		t.Fatal(err)
	}
	return []byte(text)
}

func TestGoldens(t *testing.T) {
	for _, a := range all(t) {
		var out bytes.Buffer
		for _, o := range a.Objects {
			out.WriteString("---\n")
			out.Write(o.YAML)
		}
		golden.Equal(t, a.Name+".yaml.golden", out.Bytes())
	}
}

// typed gives an empty value of the API type that the object must fit.
func typed(t *testing.T, o addons.Object) metav1.Object {
	t.Helper()
	switch o.APIVersion + " " + o.Kind {
	case "v1 ServiceAccount":
		return &corev1.ServiceAccount{}
	case "v1 ConfigMap":
		return &corev1.ConfigMap{}
	case "v1 Secret":
		return &corev1.Secret{}
	case "v1 PersistentVolumeClaim":
		return &corev1.PersistentVolumeClaim{}
	case "v1 Service":
		return &corev1.Service{}
	case "v1 Namespace":
		return &corev1.Namespace{}
	case "apps/v1 Deployment":
		return &appsv1.Deployment{}
	case "apps/v1 DaemonSet":
		return &appsv1.DaemonSet{}
	case "apiextensions.k8s.io/v1 CustomResourceDefinition":
		return &customKind{}
	case "metallb.io/v1beta1 IPAddressPool", "metallb.io/v1beta1 L2Advertisement", "metallb.io/v1beta1 BGPAdvertisement", "metallb.io/v1beta2 BGPPeer":
		return &customObject{}
	case "gateway.networking.k8s.io/v1 GatewayClass":
		return &customObject{}
	case "networking.k8s.io/v1 IngressClass":
		return &networkingv1.IngressClass{}
	case "node.k8s.io/v1 RuntimeClass":
		return &nodev1.RuntimeClass{}
	case "policy/v1 PodDisruptionBudget":
		return &policyv1.PodDisruptionBudget{}
	case "rbac.authorization.k8s.io/v1 ClusterRole":
		return &rbacv1.ClusterRole{}
	case "rbac.authorization.k8s.io/v1 ClusterRoleBinding":
		return &rbacv1.ClusterRoleBinding{}
	case "rbac.authorization.k8s.io/v1 Role":
		return &rbacv1.Role{}
	case "rbac.authorization.k8s.io/v1 RoleBinding":
		return &rbacv1.RoleBinding{}
	case "storage.k8s.io/v1 StorageClass":
		return &storagev1.StorageClass{}
	case "admissionregistration.k8s.io/v1 MutatingWebhookConfiguration":
		return &admissionv1.MutatingWebhookConfiguration{}
	case "admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration":
		return &admissionv1.ValidatingWebhookConfiguration{}
	case "apiregistration.k8s.io/v1 APIService":
		return &apiService{}
	default:
		t.Fatalf("%s %s: no type known to this test", o.APIVersion, o.Kind)
		return nil
	}
}

func TestObjectsFitTheirTypes(t *testing.T) {
	for _, a := range all(t) {
		seen := map[string]bool{}
		for _, o := range a.Objects {
			into := typed(t, o)
			if err := yaml.UnmarshalStrict(filled(t, o), into); err != nil {
				t.Errorf("%s: %s %s: %v", a.Name, o.Kind, o.Name, err)
			}
			if into.GetName() != o.Name || into.GetNamespace() != o.Namespace {
				t.Errorf("%s: %s %s/%s calls itself %s/%s", a.Name, o.Kind, o.Namespace, o.Name, into.GetNamespace(), into.GetName())
			}
			if id := o.Kind + o.Namespace + o.Name; seen[id] {
				t.Errorf("%s: %s %s: twice", a.Name, o.Kind, o.Name)
			} else {
				seen[id] = true
			}
		}
	}
}

// find decodes the only object of its type.
func find[T metav1.Object](t *testing.T, a addons.Addon) T {
	t.Helper()
	for _, o := range a.Objects {
		if into, ok := typed(t, o).(T); ok {
			return decode(t, o, into)
		}
	}
	t.Fatalf("%s has no such object", a.Name)
	panic("unreachable")
}

func TestCoreDNSHangsTogether(t *testing.T) {
	a, err := addons.CoreDNS(coreDNSInput())
	if err != nil {
		t.Fatal(err)
	}
	deploy := find[*appsv1.Deployment](t, a)
	pod := labels.Set(deploy.Spec.Template.Labels)
	pdb := find[*policyv1.PodDisruptionBudget](t, a)
	svc := find[*corev1.Service](t, a)
	spread := deploy.Spec.Template.Spec.TopologySpreadConstraints[0].LabelSelector
	for name, selector := range map[string]*metav1.LabelSelector{"deployment": deploy.Spec.Selector, "budget": pdb.Spec.Selector, "spread": spread} {
		s, err := metav1.LabelSelectorAsSelector(selector)
		if err != nil || !s.Matches(pod) {
			t.Errorf("the %s does not select the pods: %v", name, err)
		}
	}
	if !labels.SelectorFromSet(svc.Spec.Selector).Matches(pod) {
		t.Error("the service does not select the pods")
	}
	var ports []string
	for _, p := range deploy.Spec.Template.Spec.Containers[0].Ports {
		ports = append(ports, p.Name)
	}
	for _, p := range svc.Spec.Ports {
		if !slices.Contains(ports, p.TargetPort.StrVal) {
			t.Errorf("service port %s leads to no port of the container", p.Name)
		}
	}
	if svc.Spec.ClusterIP != "10.96.0.10" || *deploy.Spec.Replicas != 2 || pdb.Spec.MinAvailable.IntValue() != 1 {
		t.Errorf("cluster IP %s, replicas %d, budget %v", svc.Spec.ClusterIP, *deploy.Spec.Replicas, pdb.Spec.MinAvailable)
	}
	corefile := find[*corev1.ConfigMap](t, a).Data["Corefile"]
	for _, want := range []string{"kubernetes cluster.local in-addr.arpa", "pods verified", "loop", "lameduck"} {
		if !strings.Contains(corefile, want) {
			t.Errorf("%q is not in the Corefile", want)
		}
	}
	if !reflect.DeepEqual(a.Images, []string{deploy.Spec.Template.Spec.Containers[0].Image}) || a.Version != "1.15.0" {
		t.Errorf("the add-on says images %q, version %s", a.Images, a.Version)
	}
}

func TestCoreDNSIsConfined(t *testing.T) {
	a, err := addons.CoreDNS(coreDNSInput())
	if err != nil {
		t.Fatal(err)
	}
	pod := find[*appsv1.Deployment](t, a).Spec.Template.Spec
	c := pod.Containers[0].SecurityContext
	if !*pod.SecurityContext.RunAsNonRoot || pod.SecurityContext.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault ||
		*c.AllowPrivilegeEscalation || !*c.ReadOnlyRootFilesystem || c.Capabilities.Drop[0] != "ALL" || len(c.Capabilities.Add) != 0 {
		t.Errorf("pod %+v, container %+v", pod.SecurityContext, c)
	}
	taint := corev1.Taint{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}
	if !slices.ContainsFunc(pod.Tolerations, func(tol corev1.Toleration) bool {
		return tol.Key == taint.Key && tol.Effect == taint.Effect
	}) {
		t.Error("does not run on control-plane hosts")
	}
}

func TestInputsArriveUnharmed(t *testing.T) {
	in := coreDNSInput()
	in.Image = `evil": {}` + "\n---\nkind: x"
	a, err := addons.CoreDNS(in)
	if err != nil {
		t.Fatal(err)
	}
	if got := find[*appsv1.Deployment](t, a).Spec.Template.Spec.Containers[0].Image; got != in.Image {
		t.Errorf("image arrived as %q", got)
	}
}

func TestFaultyInputs(t *testing.T) {
	if _, err := addons.CoreDNS(addons.CoreDNSInput{}); err == nil || !strings.Contains(err.Error(), "no cluster IP") {
		t.Errorf("empty: %v", err)
	}
	bad := coreDNSInput()
	bad.Domain = "x\n}\n. {\n"
	if _, err := addons.CoreDNS(bad); err == nil || !strings.Contains(err.Error(), "domain") {
		t.Errorf("a domain that is a Corefile: %v", err)
	}
	if _, err := addons.Sample(""); err == nil {
		t.Error("a sample without an image")
	}
}

// Bindings to roles that do not exist are accepted by the API server and do
// nothing, so the names of built-in roles are compared with its own list
// (plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata/cluster-roles.yaml
// of Kubernetes 1.36.3).
func TestBindingsNameRolesThatExist(t *testing.T) {
	builtIn := []string{
		"cluster-admin", "system:kubelet-api-admin",
		"system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", "system:auth-delegator",
	}
	const inKubeSystem = "extension-apiserver-authentication-reader" // testdata/namespace-roles.yaml
	for _, a := range all(t) {
		own := map[string]bool{}
		for _, o := range a.Objects {
			var ref rbacv1.RoleRef
			switch into := typed(t, o).(type) {
			case *rbacv1.ClusterRole, *rbacv1.Role:
				own[o.Kind+" "+o.Name] = true
				continue
			case *rbacv1.ClusterRoleBinding:
				ref = decode(t, o, into).RoleRef
			case *rbacv1.RoleBinding:
				ref = decode(t, o, into).RoleRef
			default:
				continue
			}
			// Own roles come before their bindings, in apply order.
			known := own[ref.Kind+" "+ref.Name] || ref.Kind == "ClusterRole" && slices.Contains(builtIn, ref.Name) ||
				ref.Kind == "Role" && o.Namespace == "kube-system" && ref.Name == inKubeSystem
			if !known {
				t.Errorf("%s: %s %s binds %s, which nobody makes", a.Name, o.Kind, o.Name, ref.Name)
			}
		}
	}
}

func decode[T metav1.Object](t *testing.T, o addons.Object, into T) T {
	t.Helper()
	if err := yaml.UnmarshalStrict(filled(t, o), into); err != nil {
		t.Fatalf("%s %s: %v", o.Kind, o.Name, err)
	}
	return into
}
