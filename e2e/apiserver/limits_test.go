// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/kubelet"
)

// Limits in bytes: of the data of a ConfigMap, and of a request to etcd.
const maxData, maxRequest = 1 << 20, 3 << 19

type configMap struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name          string            `json:"name"`
		ManagedFields []json.RawMessage `json:"managedFields"`
	} `json:"metadata"`
	Data map[string]string `json:"data"`
}

// systemConfigMap returns a ConfigMap of kube-system and its size in JSON, which is larger than that in etcd.
func (w world) systemConfigMap(name string) (configMap, int) {
	w.T.Helper()
	text, err := server.API.Call(w.T.Context(), server.As, kube.Call{Method: http.MethodGet, Path: kube.SystemConfigMaps + "/" + name})
	if err != nil {
		w.T.Fatal(err)
	}
	var c configMap
	if err := json.Unmarshal(text, &c); err != nil {
		w.T.Fatal(err)
	}
	return c, len(text)
}

// replace writes a ConfigMap of kube-system, with its managedFields.
func (w world) replace(c configMap) {
	w.T.Helper()
	body, err := json.Marshal(c)
	if err != nil {
		w.T.Fatal(err)
	}
	call := kube.Call{Method: http.MethodPut, Path: kube.SystemConfigMaps + "/" + c.Metadata.Name, ContentType: "application/json", Body: body}
	if _, err := server.API.Call(w.T.Context(), server.As, call); err != nil {
		w.T.Fatal(err)
	}
}

func worker(i int) string { return fmt.Sprintf("worker-%05d.rack-07", i) }

// announcement returns the step with which a host that joins alone is added to the ConfigMap of hosts.
func announcement(t *testing.T, name string) step.Object {
	t.Helper()
	c := phasestest.Cluster(t, "hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}", "- {name: "+name+", address: 198.51.100.100, roles: [worker]}")
	tasks, err := kubelet.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		if task.Part == "announce-"+name {
			o := task.Steps[0].(step.Object)
			o.As = server.As
			return o
		}
	}
	t.Fatalf("no task announces %s", name)
	return step.Object{}
}

// The largest ConfigMap is that of hosts that have joined one by one, as each has a field manager. The test copies the
// manager of the first host, as 5,000 requests would take minutes.
func TestConfigMapOfFiveThousandHosts(t *testing.T) {
	const hosts, perYear, years = 5000, 1000, 10
	w := newWorld(t)
	t.Cleanup(func() { w.kubectl("delete -n kube-system configmap/" + kube.HostsConfigMap + " --ignore-not-found") })
	w.converge(announcement(t, worker(0)))
	c, _ := w.systemConfigMap(kube.HostsConfigMap)
	for i := 1; i < hosts-1; i++ {
		c.Data[worker(i)] = c.Data[worker(0)]
	}
	w.replace(c) // on its own, because a request takes the fields that it changes from all other managers
	manager := string(c.Metadata.ManagedFields[0])
	for i := 1; i < hosts-1; i++ {
		c.Metadata.ManagedFields = append(c.Metadata.ManagedFields, json.RawMessage(strings.ReplaceAll(manager, worker(0), worker(i))))
	}
	w.replace(c)
	w.converge(announcement(t, worker(hosts-1)))
	c, largest := w.systemConfigMap(kube.HostsConfigMap)
	// The API server drops the managedFields of an object that is too large with them.
	if len(c.Metadata.ManagedFields) != hosts || largest > maxRequest {
		t.Fatalf("%d bytes with %d managers", largest, len(c.Metadata.ManagedFields))
	}

	for year := range years {
		change := apistep.Entries{As: server.As, Path: kube.SystemConfigMaps, Name: kube.HostsConfigMap, Data: make(map[string]string)}
		for i := year * perYear; i < (year+1)*perYear; i++ {
			change.Drop = append(change.Drop, worker(i))
			change.Data[worker(hosts+i)] = "198.51.100.100"
		}
		if err := change.Do(t.Context(), w.Host); err != nil {
			t.Fatalf("year %d: %v", year, err)
		}
	}
	c, size := w.systemConfigMap(kube.HostsConfigMap)
	if len(c.Data) != hosts || len(c.Metadata.ManagedFields) != 1 || size > largest {
		t.Errorf("after %d years: %d bytes with %d hosts and %d managers", years, size, len(c.Data), len(c.Metadata.ManagedFields))
	}
	t.Logf("%d bytes if hosts join one by one, and %d if they join together", largest, size)
}

// runJob applies a version of a Job that deletes itself, and deletes it as Kubernetes would after its end.
func (w world) runJob(version int) manifeststep.Manifest {
	w.T.Helper()
	job := manifeststep.Manifest{As: server.As, APIVersion: "batch/v1", Kind: "Job", Name: "migrate", File: "app.yaml", YAML: fmt.Sprintf(`{apiVersion: batch/v1, kind: Job,
  metadata: {name: migrate}, spec: {ttlSecondsAfterFinished: 0, suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: c, image: "i:%d"}]}}}}`, version)}
	w.converge(job, manifeststep.ManifestsReady{As: server.As, File: job.File, Objects: []manifeststep.Manifest{job}, Timeout: time.Minute})
	w.kubectl("delete job/migrate")
	w.done(job, true)
	return job
}

func TestRecordOfTenThousandObjects(t *testing.T) {
	const record, objects = "muster-manifests", 10_000
	w := newWorld(t)
	t.Cleanup(func() { w.kubectl("delete -n kube-system configmap/" + record + " --ignore-not-found") }) // or another test would prune
	w.runJob(0)
	w.runJob(1)
	c, _ := w.systemConfigMap(record)
	jobs := c.Data["jobs"]
	var created strings.Builder
	for i := range objects {
		fmt.Fprintf(&created, "\n/apis/apps/v1/namespaces/team-data-platform/deployments/ingestion-worker-%05d", i)
	}
	c.Data["created"] += created.String()
	w.replace(c)

	w.runJob(2)
	c, size := w.systemConfigMap(record)
	if len(c.Data["jobs"]) != len(jobs) || c.Data["jobs"] == jobs {
		t.Errorf("the entries of Jobs were\n%s\nand are\n%s", jobs, c.Data["jobs"])
	}
	if len(strings.Fields(c.Data["created"])) <= objects || size > maxData {
		t.Errorf("%d bytes with %d objects", size, len(strings.Fields(c.Data["created"])))
	}
	t.Logf("%d bytes", size)
}
