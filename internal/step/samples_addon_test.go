// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	addonRecord = configMaps + "/muster-addons"
	volumes     = "/api/v1/namespaces/kube-system/persistentvolumeclaims"
	tlsSecret   = "/api/v1/namespaces/kube-system/secrets/metrics-server-tls"
	apiServices = "/apis/apiregistration.k8s.io/v1/apiservices"
)

// haveAddon creates objects of an add-on, as an earlier run has.
func haveAddon(w world, name string, objects ...string) {
	must(w, manifeststep.AddonObjects{As: admin, Addon: name, Objects: objects}.Do(w.T.Context(), w.Host))
	for _, o := range objects {
		must(w, step.Object{As: admin, Path: path.Dir(o), Name: path.Base(o), YAML: "apiVersion: v1\nmetadata: {name: " + path.Base(o) + "}\n"}.Do(w.T.Context(), w.Host))
	}
}

func addonSamples() []sample {
	forgotten := map[string]func(world){"record": func(w world) { w.API.Set(addonRecord, "", "data", "metrics-server") }}
	more := map[string]func(world){"another object": func(w world) { haveAddon(w, "metrics-server", configMaps+"/other") }}
	return []sample{
		{
			kind: "addon-objects",
			make: func(w world) step.Step {
				haveAddon(w, "local-path", configMaps+"/local-path")
				return manifeststep.AddonObjects{As: admin, Addon: "metrics-server", Objects: []string{configMaps + "/new", volumes + "/new"}}
			},
			corrupt: forgotten,
			silence: silentAPI,
		},
		{
			kind: "addon-pruned",
			make: func(w world) step.Step {
				haveAddon(w, "metrics-server", configMaps+"/old", configMaps+"/new")
				return manifeststep.AddonPruned{As: admin, Addon: "metrics-server", Objects: []string{configMaps + "/new"}}
			},
			corrupt: more,
			silence: silentAPI,
		},
		{
			kind: "addons-off",
			make: func(w world) step.Step {
				haveAddon(w, "metrics-server", configMaps+"/old")
				return manifeststep.AddonsOff{As: admin, On: []string{"local-path"}}
			},
			corrupt: more,
			silence: silentAPI,
		},
		tlsSecretSample(),
		{
			kind: "admitted",
			make: func(w world) step.Step {
				noWebhook(w)
				return apistep.Admitted{Object: step.Object{As: admin, Path: configMaps, Name: "probe", YAML: "kind: ConfigMap"}, Timeout: time.Minute}
			},
			fulfil:  func(w world) { w.API.Webhook = nil },
			corrupt: map[string]func(world){"no webhook": noWebhook},
			silence: silentAPI,
		},
		{
			kind: "retired",
			make: func(w world) step.Step {
				startApp(w)
				return hoststep.Retired{As: admin, Node: "w-1", Unit: appService, Pods: "k8s-app=agent"}
			},
			corrupt: map[string]func(world){"started": startApp},
			silence: loop("/etc/systemd/system/" + appService),
		},
		{
			kind: "object-ready",
			make: func(w world) step.Step {
				w.API.Put(apiServices+"/v1beta1.metrics.k8s.io", `{"status": {"conditions": [{"type": "Available", "status": "False", "reason": "MissingEndpoints"}]}}`)
				return apistep.ObjectReady{As: admin, Path: apiServices, Name: "v1beta1.metrics.k8s.io", Condition: "Available", Timeout: time.Minute}
			},
			fulfil: func(w world) {
				w.API.Put(apiServices+"/v1beta1.metrics.k8s.io", `{"status": {"conditions": [{"type": "Other", "status": "False"}, {"type": "Available", "status": "True"}]}}`)
			},
			corrupt: map[string]func(world){"no status": func(w world) { w.API.Put(apiServices+"/v1beta1.metrics.k8s.io", `{}`) }},
			silence: func(w world) { w.API.Put(apiServices+"/v1beta1.metrics.k8s.io", `{`) },
		},
	}
}

func noWebhook(w world) {
	w.API.Webhook = &kube.StatusError{Code: http.StatusInternalServerError, Message: "failed calling webhook"}
}

func tlsSecretSample() sample {
	const ca = pkiDir + "/ca.crt"
	return sample{
		kind: "tls-secret",
		make: func(w world) step.Step {
			trust(w, ca)
			return certstep.TLSSecret{As: admin, Namespace: "kube-system", Name: "metrics-server-tls", Request: pki.PodServer("kube-system", "metrics-server")}
		},
		corrupt: map[string]func(world){
			"expired": func(w world) { w.Clock = w.Clock.Add(2 * pki.LeafValidity) },
			"key":     func(w world) { w.API.Set(tlsSecret, "", "data", "tls.key") },
			"other CA": func(w world) {
				w.Upstream.NewCA(pki.Kubernetes)
				trust(w, ca)
			},
		},
		silence: silentAPI,
	}
}

// The pods would restore what the unit deletes when it stops.
func TestRetiredWaitsForPods(t *testing.T) {
	w := steptest.New(t)
	startApp(w)
	addPod(w, "kube-system/agent")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := hoststep.Retired{As: admin, Node: "w-1", Unit: appService, Pods: "k8s-app=agent"}.Do(ctx, w.Host)
	if err == nil || !slices.Contains(w.Units.Active(), appService) {
		t.Errorf("with a pod: %v, active are %q", err, w.Units.Active())
	}
}

// Volumes are deleted only if that is wanted, also in a later run.
func TestDataOfAddonsStays(t *testing.T) {
	w := steptest.New(t)
	haveAddon(w, "registry", volumes+"/registry", configMaps+"/registry")
	haveAddon(w, "metrics-server", configMaps+"/metrics-server")
	off := manifeststep.AddonsOff{As: admin, On: []string{"metrics-server"}}
	for _, test := range []struct {
		deleteData []string
		want       []string
	}{
		{nil, []string{volumes + "/registry", configMaps + "/metrics-server"}},
		{[]string{"metrics-server"}, []string{volumes + "/registry", configMaps + "/metrics-server"}},
		{[]string{"registry"}, []string{configMaps + "/metrics-server"}},
	} {
		off.DeleteData = test.deleteData
		must(w, off.Do(t.Context(), w.Host))
		done(t, w, off, true)
		for _, o := range []string{volumes + "/registry", configMaps + "/registry", configMaps + "/metrics-server"} {
			if exists := w.API.Object(o) != nil; exists != slices.Contains(test.want, o) {
				t.Errorf("delete the data of %q: %s exists: %t", test.deleteData, o, exists)
			}
		}
	}
}

// An object that was created before an interruption is known to the next run.
func TestAddonObjectsKeepsFormerOnes(t *testing.T) {
	w := steptest.New(t)
	haveAddon(w, "metrics-server", configMaps+"/old")
	haveAddon(w, "metrics-server", configMaps+"/new")
	record, _ := w.API.Object(addonRecord)["data"].(map[string]any)
	if got := strings.Fields(record["metrics-server"].(string)); !slices.Equal(got, []string{configMaps + "/old", configMaps + "/new"}) {
		t.Errorf("recorded are %q", got)
	}
}

// The certificates of a CA are known only on the host.
func TestObjectWithCA(t *testing.T) {
	w := steptest.New(t)
	o := step.Object{As: admin, Path: configMaps, Name: "ca", YAML: "apiVersion: v1\nkind: ConfigMap\nbinaryData: {ca.crt: " + pki.KubeletServing.Reference() + "}\n"}
	if err := o.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "kubelet-serving CA") {
		t.Errorf("without the file: %v", err)
	}
	for range 2 { // the second time with another CA
		w.Upstream.NewCA(pki.KubeletServing)
		trustIn(w, pki.KubeletServing, pkiDir+"/kubelet-serving-ca.crt")
		done(t, w, o, false)
		must(w, o.Do(t.Context(), w.Host))
		done(t, w, o, true)
	}
}

// Packets for an address that no load balancer announces any more are not redirected. Those of other
// load balancers stay.
func TestAddressesAreFreed(t *testing.T) {
	w := steptest.New(t)
	const pool, services = "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools/muster", "/api/v1/namespaces/default/services/"
	haveAddon(w, "metallb", pool, configMaps+"/old")
	for name, annotation := range map[string]string{"ours": "metallb.io/ip-allocated-from-pool", "other": "example.org/pool"} {
		w.API.Add(services+name, "metadata: {annotations: {"+annotation+": muster}}\nstatus: {loadBalancer: {ingress: [{ip: 192.0.2.200}]}}\n")
	}
	addresses := func() (found []string) {
		for _, name := range []string{"other", "ours"} {
			if status, _ := w.API.Object(services + name)["status"].(map[string]any); status["loadBalancer"] != nil {
				found = append(found, name)
			}
		}
		return found
	}
	must(w, manifeststep.AddonPruned{As: admin, Addon: "metallb", Objects: []string{pool}}.Do(t.Context(), w.Host))
	if got := addresses(); len(got) != 2 {
		t.Errorf("while MetalLB runs, only %q have addresses", got)
	}
	must(w, manifeststep.AddonPruned{As: admin, Addon: "metallb"}.Do(t.Context(), w.Host))
	if got := addresses(); !slices.Equal(got, []string{"other"}) {
		t.Errorf("switched off, %q have addresses", got)
	}
}

func TestAdmittedStoresNothing(t *testing.T) {
	w := steptest.New(t)
	done(t, w, apistep.Admitted{Object: step.Object{As: admin, Path: configMaps, Name: "probe", YAML: "kind: ConfigMap"}}, true)
	if o := w.API.Object(configMaps + "/probe"); o != nil {
		t.Errorf("stored: %v", o)
	}
}

// `muster plan` checks the object without the file, on a control plane that has joined.
func TestObjectFromFile(t *testing.T) {
	w := steptest.New(t)
	o := step.Object{As: admin, Path: configMaps, Name: "kind", File: "/var/lib/muster/kinds/kind.yaml"}
	w.API.Add(configMaps+"/kind", "kind: ConfigMap")
	done(t, w, o, false)
	for _, version := range []string{"old", "new"} {
		w.Write(o.File, 0o644, "kind: ConfigMap\ndata: {version: "+version+"}\n")
		done(t, w, o, false)
		must(w, o.Do(t.Context(), w.Host))
		done(t, w, o, true)
	}
}

// A Challenge that is open would keep its definition from being deleted.
func TestChallengesAreReleased(t *testing.T) {
	w := steptest.New(t)
	const challenge = "/apis/acme.cert-manager.io/v1/namespaces/shop/challenges/web"
	haveAddon(w, "cert-manager", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/challenges.acme.cert-manager.io", configMaps+"/old")
	w.API.Add(challenge, "metadata: {finalizers: [acme.cert-manager.io/finalizer]}")
	w.API.Put("/apis/acme.cert-manager.io/v1/challenges", `{"items": [{"metadata": {"namespace": "shop", "name": "web"}}]}`)
	for _, deleteData := range []bool{false, true} {
		must(w, manifeststep.AddonPruned{As: admin, Addon: "cert-manager", DeleteData: deleteData}.Do(t.Context(), w.Host))
		if meta, _ := w.API.Object(challenge)["metadata"].(map[string]any); (meta["finalizers"] == nil) != deleteData {
			t.Errorf("delete data %t: %v", deleteData, meta)
		}
	}
}
