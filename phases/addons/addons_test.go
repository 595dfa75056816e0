// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

func planned(t *testing.T, c phases.Cluster) []plan.Task {
	t.Helper()
	tasks, err := addons.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	return tasks
}

// apply does the steps of the phase that concern the API, except for conditions. It returns those
// that had to change something.
func apply(t *testing.T, w *steptest.World, tasks []plan.Task) []string {
	t.Helper()
	var changed []string
	for _, task := range tasks {
		if task.Part == kubelet.HoldPart {
			continue
		}
		for _, s := range task.Steps {
			_, waits := s.(step.Condition)
			_, uploads := s.(step.Image)
			file, installs := s.(step.Install)
			if installs { // the bundle of tests has no content
				w.Write(file.Path, file.Mode, "kind: CustomResourceDefinition")
			}
			if waits || uploads || installs {
				continue
			}
			done, err := s.Done(t.Context(), w.Host)
			if err == nil && !done {
				changed = append(changed, s.String())
				err = s.Do(t.Context(), w.Host)
			}
			if err != nil {
				t.Fatalf("%s: %v", s, err)
			}
		}
	}
	return changed
}

func controlPlane(t *testing.T) *steptest.World {
	w := steptest.New(t)
	w.API.Add("/apis/storage.k8s.io/v1/storageclasses/fast", `metadata: {annotations: {storageclass.kubernetes.io/is-default-class: "true"}}`)
	for _, ca := range pki.CAs() {
		cert, err := w.Upstream.Authority(t.Context(), ca)
		if err != nil {
			t.Fatal(err)
		}
		w.Write(templates.PKIDir+"/"+ca.CertFile(), 0o644, string(cert))
	}
	return w
}

const noPolicies = "addons: {network-policies: {enabled: false}}"

// Each add-on is installed once, loses what a new release no longer has, and leaves nothing.
func TestAddonsComeAndGo(t *testing.T) {
	none := phasestest.Cluster(t, append(phasestest.OneAndTwo(), noPolicies, "podSecurity: {enforce: privileged}")...)
	for _, known := range catalogue.All() {
		t.Run(known.Name, func(t *testing.T) {
			w := controlPlane(t)
			if changed := apply(t, w, planned(t, none)); len(changed) > 0 {
				t.Errorf("without add-ons something changes: %q", changed)
			}
			c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), phasestest.Addons(known.Name)...)...)
			c.PodSecurity = none.PodSecurity
			if !known.Default {
				c.Inventory = c.WithoutAddon(catalogue.NetworkPolicies)
			}
			tasks := planned(t, c)
			if changed := apply(t, w, tasks); len(changed) < 3 {
				t.Errorf("switched on: only %q", changed)
			}
			if changed := apply(t, w, tasks); len(changed) > 0 {
				t.Errorf("applied again: %q", changed)
			}
			const record, old = "/api/v1/namespaces/kube-system/configmaps/muster-addons", "/api/v1/namespaces/kube-system/services/old"
			w.API.Add(old, "kind: Service")
			data := w.API.Object(record)["data"].(map[string]any)
			objects := strings.Fields(data[known.Name].(string))
			w.API.Set(record, old+"\n"+strings.Join(objects, "\n"), "data", known.Name)
			if changed := apply(t, w, tasks); len(changed) != 1 || w.API.Object(old) != nil {
				t.Errorf("a new release: %q, the old object is there: %t", changed, w.API.Object(old) != nil)
			}
			off := planned(t, none)
			if changed := apply(t, w, off); len(changed) != 1 {
				t.Errorf("switched off: %q", changed)
			}
			for _, o := range objects {
				hasData := strings.Contains(o, "customresourcedefinitions/") || strings.Contains(o, "persistentvolumeclaims/") || path.Dir(o) == "/api/v1/namespaces"
				if exists := w.API.Object(o) != nil; exists != hasData {
					t.Errorf("switched off: %s is there: %t", o, exists)
				}
			}
			if changed := apply(t, w, off); len(changed) > 0 {
				t.Errorf("switched off again: %q", changed)
			}
		})
	}
}

// A cluster uploads the images of its own add-ons only, and only to hosts that run them.
func TestImages(t *testing.T) {
	uploaded := func(lines ...string) []string {
		var hosts []string
		for _, task := range planned(t, phasestest.Cluster(t, append(phasestest.OneAndTwo(), lines...)...)) {
			if task.Part == "image" {
				hosts = append(hosts, task.Host)
			}
		}
		return hosts
	}
	if got := uploaded(noPolicies); len(got) > 0 {
		t.Errorf("without add-ons: %q", got)
	}
	if got := uploaded("addons: {local-path: {}, network-policies: {enabled: false}}"); !slices.Equal(got, []string{"cp-1", "w-1", "w-2"}) {
		t.Errorf("every node can have volumes, and local-path is uploaded to %q", got)
	}
	if got := uploaded("addons: {metrics-server: {}, network-policies: {enabled: false}}"); !slices.Equal(got, []string{"cp-1"}) {
		t.Errorf("metrics-server runs on control planes, and is uploaded to %q", got)
	}
}

// Each node has the unit that holds connections after a boot as long as the add-on is on.
func TestHold(t *testing.T) {
	const unit = "/etc/systemd/system/" + templates.NetworkPoliciesService
	w := steptest.New(t)
	for _, test := range []struct {
		lines []string
		want  bool
	}{{[]string{noPolicies}, false}, {nil, true}, {[]string{"addons: [metrics-server]"}, true}, {[]string{noPolicies}, false}} {
		hosts := 0
		for _, task := range planned(t, phasestest.Cluster(t, append(phasestest.OneAndTwo(), test.lines...)...)) {
			if task.Part != kubelet.HoldPart {
				continue
			}
			hosts++
			for _, s := range task.Steps {
				if done, err := s.Done(t.Context(), w.Host); err != nil || !done && s.Do(t.Context(), w.Host) != nil {
					t.Errorf("%s: %v", s, err)
				}
			}
		}
		if has := w.Exists(unit); hosts != 3 || has != test.want || slices.Contains(w.Units.Active(), templates.NetworkPoliciesService) != test.want {
			t.Errorf("%q: the unit exists on %d hosts: %t; active are %q", test.lines, hosts, has, w.Units.Active())
		}
	}
}

func TestMissing(t *testing.T) {
	c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), "addons: [metrics-server]")...)
	if err := addons.Missing(c.Inventory, c.Artifacts); err != nil {
		t.Error(err)
	}
	b := phasestest.Built()
	delete(b, "metrics-server")
	if err := addons.Missing(c.Inventory, b); err == nil || !strings.Contains(err.Error(), "the bundle has no metrics-server: run `muster bundle build --addons metrics-server`") {
		t.Errorf("got %v", err)
	}
}

// Each control plane has the files of the kinds. The webhooks are created last, so that they are
// deleted first, and the add-on is done when they admit an Issuer.
func TestCertManager(t *testing.T) {
	var files, order []string
	for _, task := range planned(t, phasestest.Cluster(t, append(phasestest.OneAndTwo(), "addons: {cert-manager: {}, network-policies: {enabled: false}}", "podSecurity: {enforce: privileged}")...)) {
		for _, s := range task.Steps {
			switch s := s.(type) {
			case step.Install:
				files = append(files, task.Host+":"+s.Path)
			case step.Object:
				if s.File != "" && !slices.Contains(files, task.Host+":"+s.File) {
					t.Errorf("%s lacks %s", task.Host, s.File)
				}
				order = append(order, path.Base(s.Path)+"/"+s.Name)
			case apistep.Admitted:
				order = append(order, "admitted")
			}
		}
	}
	if len(files) != 2 || order[0] != "customresourcedefinitions/challenges.acme.cert-manager.io" {
		t.Errorf("files %q, objects %q", files, order)
	}
	want := []string{"mutatingwebhookconfigurations/cert-manager-webhook", "validatingwebhookconfigurations/cert-manager-webhook", "admitted"}
	if got := order[len(order)-3:]; !slices.Equal(got, want) {
		t.Errorf("it ends with %q", got)
	}
}

// A claim waits for the StorageClass, and a directory is checked before it is changed.
func TestDataIsChecked(t *testing.T) {
	var claims []string
	for _, task := range planned(t, phasestest.Cluster(t, append(phasestest.OneAndTwo(), "addons: {local-path: {}, logs: {size: 1Ti}, registry: {storageClass: fast}}")...)) {
		var checked []string
		for _, s := range task.Steps {
			switch s := s.(type) {
			case hoststep.Unshared:
				checked = append(checked, s.Path)
			case step.Directory:
				if !slices.Contains(checked, s.Path) {
					t.Errorf("%s: %s is not checked", task.ID(), s)
				}
			case manifeststep.AddonClaim:
				waits := slices.Contains(task.Needs, plan.Task{Host: task.Host, Phase: task.Phase, Part: "local-path"}.ID())
				claims = append(claims, fmt.Sprintf("%s %s %s any=%t waits=%t", s.Addon, s.Class, s.Size, s.AnyClass, waits))
			}
		}
	}
	if want := []string{"logs local-path 1Ti any=true waits=true", "registry fast 20Gi any=false waits=true"}; !slices.Equal(claims, want) {
		t.Errorf("claims are %q", claims)
	}
}

// Only directories in which local-path creates volumes are opened to pods.
func TestRestoredVolumes(t *testing.T) {
	c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), "addons: [local-path, registry]")...)
	const volume = "/var/lib/muster-volumes/pvc-1_kube-system_registry"
	c.AddonVolumes = map[string][]string{"w-2": {volume, "/etc/pvc-2", "/var/lib/muster-volumes/../pvc-3", "/var/lib/muster-volumes/other"}}
	var created []string
	for _, task := range planned(t, c) {
		for _, s := range task.Steps {
			if dir, is := s.(step.Directory); is && !dir.Whole {
				created = append(created, task.Host+":"+dir.Path)
			}
		}
	}
	if !slices.Equal(created, []string{"w-2:" + volume}) {
		t.Errorf("created are %q", created)
	}
}
