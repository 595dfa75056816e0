// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	logsClaim      = volumes + "/logs"
	storageClasses = "/apis/storage.k8s.io/v1/storageclasses"
)

func dataSamples() []sample {
	return []sample{
		{
			kind: "addon-claim",
			make: func(w world) step.Step {
				w.API.Add(storageClasses+"/fast", "kind: StorageClass")
				return claimOf("fast", "10Gi")
			},
			corrupt: map[string]func(world){"smaller": func(w world) { w.API.Set(logsClaim, "5Gi", "spec", "resources", "requests", "storage") }},
			silence: silentAPI,
		},
		{
			kind: "local-volumes",
			make: func(w world) step.Step {
				haveVolume(w, "w-1", "Delete")
				return manifeststep.NoLocalVolumes{As: admin, Nodes: []string{"w-1"}}
			},
			resolve: func(w world) { w.API.Set(logsClaim, "2026-03-01T12:00:00Z", "metadata", "deletionTimestamp") },
			silence: silentAPI,
		},
		{
			kind: "addon-claims-off",
			make: func(w world) step.Step {
				haveVolume(w, "w-1", "Delete")
				return manifeststep.NoAddonClaims{As: admin, Node: "w-1", Timeout: time.Minute}
			},
			silence: silentAPI,
		},
		{
			kind: "unshared",
			make: func(w world) step.Step {
				w.Write("/mnt/data/photos", 0o644, "")
				return hoststep.Unshared{Path: "/mnt/data"}
			},
			resolve: func(w world) {
				w.Write(step.JournalPath, 0o600, `{"Before": {"Kind": "path", "Name": "/mnt/data", "Whole": true}}`+"\n{")
			},
			silence: loop(step.JournalPath),
		},
	}
}

// claimOf returns the step of the add-on logs with these options.
func claimOf(class, size string) manifeststep.AddonClaim {
	text := fmt.Sprintf("spec: {storageClassName: %q, resources: {requests: {storage: %s}}}", class, size)
	return manifeststep.AddonClaim{As: admin, Addon: "logs", Class: class, AnyClass: class == "", Size: size, YAML: text}
}

// haveClaim creates the bound claim of logs, of 10Gi.
func haveClaim(w world, class string) {
	must(w, step.Object{As: admin, Path: volumes, Name: "logs", YAML: claimOf(class, "10Gi").YAML}.Do(w.T.Context(), w.Host))
	w.API.Set(logsClaim, "pvc-1", "spec", "volumeName")
}

func haveVolume(w world, node, policy string) {
	haveClaim(w, "local-path")
	w.API.Set(logsClaim, "kube-system", "metadata", "namespace")
	w.API.Set(logsClaim, "logs", "metadata", "name")
	w.API.Add("/api/v1/persistentvolumes/pvc-1", "metadata: {name: pvc-1}\n"+
		"spec: {persistentVolumeReclaimPolicy: "+policy+", claimRef: {namespace: kube-system, name: logs}, capacity: {storage: 10Gi},\n"+
		"  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["+node+"]}]}]}}}")
}

// refuses checks that a step fails with a text and changes no object or, without a text, that it succeeds.
func refuses(t *testing.T, w world, s step.Step, want string) {
	t.Helper()
	writes := w.API.Writes
	err := s.Do(t.Context(), w.Host)
	if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || w.API.Writes != writes) {
		t.Errorf("%s: %v after %d writes, want %q", s, err, w.API.Writes-writes, want)
	}
	done(t, w, s, want == "")
}

func TestNoLocalVolumes(t *testing.T) {
	for _, test := range []struct {
		node, policy string
		deleted      bool // the claim
		want         string
	}{
		{"w-1", "Delete", false, "the volume kube-system/logs (10Gi) on w-1"},
		{"w-1", "Delete", true, "PersistentVolume pvc-1"}, // whose data is still kept
		{"w-1", "Retain", true, "PersistentVolume pvc-1"},
		{"w-2", "Delete", false, ""},
	} {
		w := steptest.New(t)
		haveVolume(w, test.node, test.policy)
		if test.deleted {
			must(w, step.NoObject{As: admin, Path: volumes, Name: "logs"}.Do(t.Context(), w.Host))
		}
		refuses(t, w, manifeststep.NoLocalVolumes{As: admin, Nodes: []string{"w-1"}}, test.want)
	}
}

func TestNoAddonClaimsKeepsOthers(t *testing.T) {
	for name, change := range map[string]func(world){
		"on another node": func(w world) { haveVolume(w, "w-2", "Delete") },
		"of a user":       func(w world) { haveVolume(w, "w-1", "Delete"); w.API.Add(logsClaim, "spec: {volumeName: pvc-1}") },
	} {
		w := steptest.New(t)
		change(w)
		if must(w, manifeststep.NoAddonClaims{As: admin, Node: "w-1", Timeout: time.Minute}.Do(t.Context(), w.Host)); w.API.Object(logsClaim) == nil {
			t.Errorf("a claim %s was deleted", name)
		}
	}
}

func TestAddonClaimChanges(t *testing.T) {
	none, implied := manifeststep.AddonClaim{As: admin, Addon: "logs"}, claimOf("local-path", "10Gi")
	implied.AnyClass = true
	for name, test := range map[string]struct {
		class      string // of the claim that exists
		wanted     manifeststep.AddonClaim
		size, want string
	}{
		"local-path is not expanded":  {"local-path", claimOf("local-path", "1Ti"), "10Gi", ""},
		"nor does it have to shrink":  {"local-path", claimOf("", "1Gi"), "10Gi", ""},
		"another class is expanded":   {"fast", claimOf("fast", "20Gi"), "20Gi", ""},
		"it does not shrink":          {"fast", claimOf("fast", "5Gi"), "10Gi", "write `size: 10Gi`"},
		"the class stays":             {"local-path", claimOf("fast", "10Gi"), "10Gi", "deployment/logs pvc/logs"},
		"a former default stays":      {"fast", implied, "10Gi", ""},
		"local-path was switched off": {"local-path", none, "10Gi", "write `storageClass: local-path`"},
	} {
		t.Run(name, func(t *testing.T) {
			w := steptest.New(t)
			haveClaim(w, test.class)
			refuses(t, w, test.wanted, test.want)
			if got := fmt.Sprint(w.API.Object(logsClaim)["spec"]); !strings.Contains(got, "storage:"+test.size) || !strings.Contains(got, test.class) {
				t.Errorf("the claim has %s", got)
			}
		})
	}
}

func TestAddonClaimWithoutVolume(t *testing.T) {
	w := steptest.New(t)
	w.API.Add(storageClasses+"/slow", "kind: StorageClass")
	refuses(t, w, claimOf("", "10Gi"), "no default StorageClass: run `muster addons enable local-path`")
	refuses(t, w, claimOf("fast", "10Gi"), "no StorageClass fast")
	w.API.Add(storageClasses+"/local-path", `metadata: {annotations: {storageclass.kubernetes.io/is-default-class: "true"}}`)
	refuses(t, w, claimOf("", "10Gi"), "")

	haveClaim(w, "local-path")
	w.API.Set(logsClaim, "w-9", "metadata", "annotations", "volume.kubernetes.io/selected-node")
	refuses(t, w, claimOf("", "10Gi"), "on w-9, which is not in the cluster")
	w.API.Add("/api/v1/nodes/w-9", "kind: Node")
	refuses(t, w, claimOf("", "10Gi"), "")
}

func TestDeleteDataNeedsLocalPath(t *testing.T) {
	w := steptest.New(t)
	haveAddon(w, "local-path", configMaps+"/provisioner")
	haveAddon(w, "logs", logsClaim)
	haveClaim(w, "local-path")
	off := manifeststep.AddonsOff{As: admin, DeleteData: []string{"logs"}}
	refuses(t, w, off, "muster addons enable local-path")
	off.On = []string{"local-path"}
	refuses(t, w, off, "")
}

func TestObjectsOfOthersAreRefused(t *testing.T) {
	w := steptest.New(t)
	const kind, namespace = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/issuers.cert-manager.io", "/api/v1/namespaces/cert-manager"
	w.API.Add(namespace, "kind: Namespace")
	w.API.Add(kind, "kind: CustomResourceDefinition")
	helm := step.Object{As: admin, Path: configMaps, Name: "helm", YAML: "metadata: {namespace: kube-system}", Manager: "helm"}
	must(w, helm.Do(t.Context(), w.Host))
	must(w, step.Object{As: admin, Path: configMaps, Name: "former", YAML: "kind: ConfigMap"}.Do(t.Context(), w.Host))
	s := manifeststep.AddonObjects{As: admin, Addon: "cert-manager", Objects: []string{namespace, kind, configMaps + "/former", configMaps + "/new", configMaps + "/helm"}}
	refuses(t, w, s, "create: customresourcedefinitions/issuers.cert-manager.io, configmaps/helm -n kube-system: disable")
	_, err := w.API.Call(t.Context(), admin, kube.Call{Method: http.MethodDelete, Path: configMaps + "/helm"})
	must(w, err)
	w.API.Add(kind, `metadata: {annotations: {muster-project.github.io/handed-over: "true"}}`)
	refuses(t, w, s, "")
}

func TestUnshared(t *testing.T) {
	w := steptest.New(t)
	s := hoststep.Unshared{Path: "/mnt/data", Option: "addons.logs.buffer"}
	refuses(t, w, s, "")
	w.Write("/mnt/data/lost+found/1", 0o600, "")
	w.Write("/mnt/data/pvc-1_shop_db/table", 0o600, "")
	refuses(t, w, s, "")
	w.Write("/mnt/data/photos", 0o600, "")
	w.Write(step.JournalPath, 0o600, `{"Before": {"Kind": "path", "Name": "/mnt/data"}}`) // as the parent of a file
	refuses(t, w, s, "such as photos")
}
