// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

// runJob applies a version of a Job that deletes itself, and waits for its end.
func runJob(w world, name string, version int) manifeststep.Manifest {
	job := listed(w, "batch/v1", "Job", name)
	job.YAML += fmt.Sprint("\nspec: {ttlSecondsAfterFinished: 0}\n# version ", version)
	execute(w, job)
	execute(w, step.NoObject{Path: kube.In(kube.Jobs, "default"), Name: name})
	execute(w, manifeststep.ManifestsReady{Objects: []manifeststep.Manifest{job}, Timeout: time.Minute})
	return job
}

func TestRecordOfJobsDoesNotGrow(t *testing.T) {
	w := steptest.New(t)
	size := func() int { return len(fmt.Sprint(w.API.Object(kube.SystemConfigMaps + "/muster-manifests")["data"])) }
	once := runJob(w, "migrate-once", 0)
	alone := size()
	runJob(w, "migrate", 0)
	runJob(w, "migrate", 1)
	want := size()
	for version := 2; version < 50; version++ {
		job := runJob(w, "migrate", version)
		runJob(w, fmt.Sprint("migrate-", version), 0)
		execute(w, manifeststep.ManifestsPruned{Objects: []manifeststep.Manifest{once, job}})
		done(t, w, job, true)
	}
	if got := size(); got != want {
		t.Errorf("the record has grown from %d to %d bytes", want, got)
	}
	execute(w, manifeststep.ManifestsPruned{Objects: []manifeststep.Manifest{once}})
	if got := size(); got != alone {
		t.Errorf("the record has %d bytes after the removal of a Job, and had %d before it", got, alone)
	}
	done(t, w, once, true)
}

func TestLargeInventoryCanBeUndone(t *testing.T) {
	var text strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&text, "- {name: worker-%05d, labels: {example.org/a: %s}}\n", i, strings.Repeat("b", 170))
	}
	w := steptest.New(t)
	w.Write(templates.InventoryPath, 0o600, text.String())
	next := step.File{Path: templates.InventoryPath, Mode: 0o600, Data: text.String() + "prepare: true\n"}
	inverses, reason := step.Invert(t.Context(), w.Host, next)
	if reason != "" || len(inverses) != 1 {
		t.Fatalf("%d inverses of %d bytes; the obstacle is %q", len(inverses), text.Len(), reason)
	}
	apply(t, w, next)
	apply(t, w, inverses[0].Back[0])
	if w.Read(templates.InventoryPath) != text.String() {
		t.Error("the previous inventory is not restored")
	}
}
