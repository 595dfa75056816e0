// SPDX-License-Identifier: Apache-2.0

package apiuse_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// scraped are an API server's metrics.
const scraped = `# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",subresource="",version="v1"} 1
apiserver_requested_deprecated_apis{group="storage.k8s.io",removed_release="1.37",resource="volumeattributesclasses",subresource="",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="coordination.k8s.io",removed_release="1.39",resource="leasecandidates",subresource="",version="v1beta1"} 1
apiserver_request_total{code="200",group="apps",resource="deployments"} 12
`

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// event is a line of the audit log, as the API server writes it at the level Metadata.
func event(after time.Duration, user, agent, ref, annotations string) string {
	at := noon.Add(after).Format("2006-01-02T15:04:05.000000Z")
	return fmt.Sprintf(`{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Metadata","auditID":"f2a1","stage":"ResponseComplete",`+
		`"requestURI":"/x","verb":"list","user":{"username":%q,"groups":["system:authenticated"]},"sourceIPs":["10.0.0.9"],"userAgent":%q,`+
		`"objectRef":%s,"responseStatus":{"metadata":{},"code":200},"requestReceivedTimestamp":%q,"stageTimestamp":%q,`+
		`"annotations":{"authorization.k8s.io/decision":"allow","authorization.k8s.io/reason":""%s}}`+"\n", user, agent, ref, at, at, annotations)
}

const (
	classes    = `{"resource":"volumeattributesclasses","apiGroup":"storage.k8s.io","apiVersion":"v1beta1"}`
	endpoints  = `{"resource":"endpoints","namespace":"shop","name":"cart","apiVersion":"v1"}`
	pods       = `{"resource":"pods","apiVersion":"v1"}`
	deprecated = `,"k8s.io/deprecated":"true"`
	removed    = deprecated + `,"k8s.io/removed-release":"1.37"`
	kubectl    = "kubectl/v1.35.0 (linux/amd64) kubernetes/66452049"
	controller = "kube-controller-manager/v1.36.3 (linux/amd64) kubernetes/a1b2/system:serviceaccount:kube-system:endpoint-controller"
)

// write writes a log and its former files, whose names end with the key.
func write(t *testing.T, files map[string]string) (log string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		data := []byte(text)
		if strings.HasSuffix(name, ".gz") {
			var packed bytes.Buffer
			w := gzip.NewWriter(&packed)
			if _, err := w.Write(data); err != nil {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
			data = packed.Bytes()
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "audit.log")
}

const former, oldest = "audit-2026-03-01T11-00-00.000.log", "audit-2026-02-28T11-00-00.000.log"

func TestRead(t *testing.T) {
	log := write(t, map[string]string{
		"audit.log": event(0, "bob", kubectl, pods, "") +
			event(time.Minute, "alice", kubectl, classes, removed) +
			event(2*time.Minute, "alice", kubectl, classes, removed) +
			event(3*time.Minute, "system:serviceaccount:kube-system:endpoint-controller", controller, endpoints, deprecated) +
			event(4*time.Minute, "mallory", `"k8s.io/deprecated":"true"`, pods, "") +
			"damaged" + `"k8s.io/deprecated":"true"` + "\n" +
			strings.TrimSuffix(event(5*time.Minute, "half", kubectl, classes, removed), "\n"),
		former + ".gz": event(-time.Hour, "system:serviceaccount:shop:exporter", "", classes, removed),
		oldest:         event(-24*time.Hour, "bob", kubectl, `{"resource":"widgets","apiGroup":"example.org","apiVersion":"v1alpha1","subresource":"status"}`, deprecated),
		// While a file is compressed, there are both.
		oldest + ".gz": event(-24*time.Hour, "nobody", kubectl, pods, deprecated),
	})
	report := apiuse.Read(t.Context(), []byte(scraped), log)
	text, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "report.golden", append(text, '\n'))
	merged := apiuse.Merge(report, report, apiuse.Report{Since: noon})
	u := merged.Uses[slices.IndexFunc(merged.Uses, func(u apiuse.Use) bool { return u.Resource == "volumeattributesclasses" })]
	if u.Clients[0].Requests != 4 || u.Clients[1].Requests != 2 || u.Removed != "1.37" || !merged.Since.Equal(noon) {
		t.Errorf("merged: %+v", merged)
	}
	if !apiuse.Merge(report, apiuse.Report{}, report).Since.IsZero() {
		t.Error("one API server has no log")
	}
}

func TestReadWithoutLog(t *testing.T) {
	r := apiuse.Read(t.Context(), []byte(scraped), filepath.Join(t.TempDir(), "audit.log"))
	if len(r.Uses) != 3 || !r.Since.IsZero() || len(r.Uses[0].Clients) != 0 {
		t.Errorf("got %+v", r)
	}
}

// A file that cannot be read ends the part of the log that the report is about.
func TestDamagedFile(t *testing.T) {
	log := write(t, map[string]string{"audit.log": event(0, "bob", kubectl, pods, ""), oldest: event(-24*time.Hour, "bob", kubectl, classes, removed)})
	if err := os.WriteFile(filepath.Join(filepath.Dir(log), former+".gz"), []byte("no gzip"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := apiuse.Read(t.Context(), nil, log); len(r.Uses) != 0 || !r.Since.Equal(noon) {
		t.Errorf("got %+v", r)
	}
}

func TestReadEndsWithItsContext(t *testing.T) {
	log := write(t, map[string]string{"audit.log": event(0, "bob", kubectl, classes, removed)})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if r := apiuse.Read(ctx, nil, log); len(r.Uses) != 0 || !r.Since.IsZero() {
		t.Errorf("got %+v", r)
	}
}

// Clients choose their own names, and must not fill the memory or the report.
func TestManyClients(t *testing.T) {
	var text strings.Builder
	for i := range 1500 {
		text.WriteString(event(time.Duration(i)*time.Second, "mallory", fmt.Sprint(i, strings.Repeat("é", 500)), classes, removed))
	}
	text.WriteString(strings.TrimSuffix(event(0, "long", kubectl, classes, removed), "}\n") + strings.Repeat(" ", 3<<20) + "}\n")
	text.WriteString(event(time.Hour, "mallory", "0"+strings.Repeat("é", 500), classes, removed))
	r := apiuse.Read(t.Context(), nil, write(t, map[string]string{"audit.log": text.String()}))
	u := r.Uses[0]
	if len(u.Clients) != 20 || u.More != 980 || u.Clients[0].Requests != 2 || len(u.Clients[0].Program) > 203 || !utf8.ValidString(u.Clients[0].Program) {
		t.Errorf("%d clients and %d more, the first %+v", len(u.Clients), u.More, u.Clients[0])
	}
}

// No log makes Read fail, and what it returns can be sent.
func FuzzRead(f *testing.F) {
	f.Add([]byte(scraped), []byte(event(0, "alice", kubectl, classes, removed)))
	f.Add([]byte("apiserver_requested_deprecated_apis{"), []byte(`{"annotations":{"k8s.io/deprecated":"true"},"objectRef":{"resource":"x"}}`+"\n"))
	f.Add([]byte(`apiserver_requested_deprecated_apis{a="\x"}`), []byte(`{"k8s.io/deprecated":"true"}`+"\n\n"))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, metrics, log []byte) {
		path := filepath.Join(dir, "audit.log")
		if err := os.WriteFile(path, log, 0o600); err != nil {
			t.Fatal(err)
		}
		r := apiuse.Read(t.Context(), metrics, path)
		if _, err := json.Marshal(r); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
		for _, u := range r.Uses {
			if len(u.Clients) > 20 {
				t.Errorf("%d clients", len(u.Clients))
			}
		}
	})
}
