// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// A node that a person has cordoned stays so after maintenance.
func TestCordonByAdministrator(t *testing.T) {
	w := steptest.New(t)
	addNode(w, "metadata: {annotations: {owner: anna}}\nspec: {unschedulable: true, podCIDR: 10.244.1.0/24}\n")
	on, off := apistep.Cordon{As: admin, Node: "w-1", On: true}, apistep.Cordon{As: admin, Node: "w-1"}
	done(t, w, on, true)
	apply(t, w, on)
	done(t, w, off, true)
	apply(t, w, off)
	done(t, w, on, true)
	// Once she has lifted it, the next one is muster's.
	w.API.Set(nodePath, false, "spec", "unschedulable")
	apply(t, w, on)
	done(t, w, off, false)
	apply(t, w, off)
	done(t, w, on, false)
	text, err := json.Marshal([]any{w.API.Object(nodePath)["spec"], w.API.Object(nodePath)["metadata"].(map[string]any)["annotations"]})
	if want := `[{"podCIDR":"10.244.1.0/24"},{"owner":"anna"}]`; err != nil || string(text) != want {
		t.Errorf("got %s, %v\nwant %s", text, err, want)
	}
}

// A node that has never registered, or is deleted already, holds nothing up.
func TestLeavingWithoutANode(t *testing.T) {
	w := steptest.New(t)
	for _, s := range []step.Step{
		apistep.Cordon{Node: "w-1", On: true}, apistep.Cordon{Node: "w-1"}, apistep.OutOfService{Node: "w-1", On: true}, apistep.OutOfService{Node: "w-1"},
		apistep.Drain{Node: "w-1"}, apistep.NodeAbsent{Node: "w-1"}, apistep.VolumesDetached{Node: "w-1"},
	} {
		done(t, w, s, true)
	}
}

// The taint takes volumes away from a machine, so it must not run.
func TestOutOfServiceReadyNode(t *testing.T) {
	w := steptest.New(t)
	addNode(w, "status: {conditions: [{type: Ready, status: 'True'}]}\n")
	err := apistep.OutOfService{As: admin, Node: "w-1", On: true}.Do(t.Context(), w.Host)
	if err == nil || !strings.Contains(err.Error(), "turn the machine off first") || w.API.Object(nodePath)["spec"] != nil {
		t.Errorf("got %v, node %v", err, w.API.Object(nodePath))
	}
}

// The Node of a machine that has come since under the same name stays.
func TestNodeAbsentOtherUID(t *testing.T) {
	w := steptest.New(t)
	addNode(w, "")
	old := apistep.NodeAbsent{As: admin, Node: "w-1", UID: "of the machine before", Timeout: time.Minute}
	done(t, w, old, true)
	apply(t, w, old)
	done(t, w, apistep.NodeAbsent{As: admin, Node: "w-1"}, false)
}

func TestNodeAbsentWaitsForFinalizers(t *testing.T) {
	bubble(t, func(t *testing.T, w world) {
		addNode(w, "metadata: {finalizers: [example.com/disks]}\n")
		absent := apistep.NodeAbsent{As: admin, Node: "w-1", Timeout: time.Minute}
		want := "not within 1m0s: node w-1 waits for the finalizers example.com/disks: check whether their controllers run"
		if err := absent.Do(t.Context(), w.Host); err == nil || err.Error() != want {
			t.Errorf("got %v\nwant %s", err, want)
		}
		err := absent.DoReporting(t.Context(), w.Host, func(string) { w.API.Set(nodePath, []any{}, "metadata", "finalizers") })
		if err != nil {
			t.Error(err)
		}
		done(t, w, absent, true)
	})
}

func TestLeavingDuringAPIRestart(t *testing.T) {
	for _, s := range []step.Reporter{
		apistep.NodeAbsent{As: admin, Node: "w-1", Timeout: time.Minute},
		apistep.OutOfService{As: admin, Node: "w-1", On: true, Timeout: time.Minute},
		apistep.OutOfService{As: admin, Node: "w-1"},
	} {
		bubble(t, func(t *testing.T, w world) {
			addNode(w, "")
			w.Host.API = &restartingAPI{w.API, []error{&kube.StatusError{Code: http.StatusServiceUnavailable, Message: "starting"}}}
			if err := s.DoReporting(t.Context(), w.Host, func(string) {}); err != nil {
				t.Errorf("%s: %v", s, err)
			}
			done(t, w, s, true)
		})
	}
}

func TestVolumesDetachedNamesTheVolume(t *testing.T) {
	w := steptest.New(t)
	w.API.Add(attachments+"/a", "spec: {nodeName: w-1, attacher: csi.example.com, source: {persistentVolumeName: pv-7}}\n")
	_, err := apistep.VolumesDetached{As: admin, Node: "w-1"}.Done(t.Context(), w.Host)
	if err == nil || err.Error() != "still attached: pv-7 (csi.example.com)" {
		t.Errorf("got %v", err)
	}
}

// A renewed certificate is noted beside the one before, until that has expired.
func TestFingerprintsExpire(t *testing.T) {
	w := steptest.New(t)
	addNode(w, "")
	note := func() []string {
		certify(w, kubeletCert, pki.Kubelet("w-1"))
		apply(t, w, certstep.Fingerprints{Node: "w-1", Certs: []string{kubeletCert}})
		text := w.API.Object(nodePath)["metadata"].(map[string]any)["annotations"].(map[string]any)["muster/certificates"].(string)
		return certstep.NotedFingerprints(map[string]string{"muster/certificates": text})
	}
	first := note()
	second := note()
	if len(first) != 1 || len(second) != 2 || !slices.Contains(second, first[0]) {
		t.Errorf("noted %v, then %v", first, second)
	}
	w.Clock = w.Clock.Add(2 * pki.LeafValidity)
	same := certstep.Fingerprints{Node: "w-1", Certs: []string{kubeletCert}}
	if done, err := same.Done(t.Context(), w.Host); !done || err != nil {
		t.Errorf("after the end of certificates there is something to do: %v", err)
	}
	if third := note(); slices.Contains(third, first[0]) {
		t.Errorf("expired certificates are still noted: %v", third)
	}
}
