// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// chart packs the directory of a name with these templates. It returns the keys of its entry in the inventory.
func (m team) chart(name string, documents ...string) string {
	m.write(name+"/Chart.yaml", "{apiVersion: v2, version: 1.0.0, name: "+name+"}")
	m.write(name+"/templates/all.yaml", strings.Join(documents, "\n---\n"))
	m.helm("package", name)
	return fmt.Sprintf("name: %[1]s, archive: %[1]s-1.0.0.tgz", name)
}

func charts(entries ...string) string { return "charts: [{" + strings.Join(entries, "}, {") + "}]" }

func setting(name, value string) string {
	return "apiVersion: v1\nkind: ConfigMap\ndata:\n  value: " + value + "\nmetadata:\n  name: " + name
}

func (m team) value(name string, args ...string) string {
	m.T.Helper()
	return m.kubectl("get configmap/"+name+" -o jsonpath={.data.value}", args...)
}

func TestChartsAreInstalledAsByHelm(t *testing.T) {
	m := newTeam(t)
	m.write("same/values.yaml", "{a: 1, b: {x: kept}}")
	entry := m.chart("same", setting("same", "{{ list .Values .Release.IsInstall .Release.Revision | toJson | quote }}"))
	values := []string{"null", "yes", "010", "1e3", `"1.10"`, "{x: null}", "{y: [1, 2]}", ">\n  one\n    two\n  three", "$HOME,a=b", "2027-01-01"}
	random := rand.New(rand.NewPCG(1, 0))
	for round := range 5 {
		for _, file := range []string{"1.yaml", "2.yaml"} {
			m.write(file, fmt.Sprintf("round: %d\n%c: %s\n", round, 'a'+random.IntN(3), values[random.IntN(len(values))]))
		}
		m.installs(charts(entry + ", namespace: by-charts, values: [1.yaml, 2.yaml]"))
		m.helm("upgrade", "--install", "same", "same", "--create-namespace", "-n", "by-helm", "-f", "1.yaml", "-f", "2.yaml")
		if got, want := m.value("same", "-n", "by-charts"), m.value("same", "-n", "by-helm"); got != want {
			t.Errorf("got %s, helm has %s", got, want)
		}
	}
}

func TestUpgradeAfterAnOperatorHasChangedAField(t *testing.T) {
	for name, method := range map[string]string{"helm-4": "--server-side=true", "helm-3": "--server-side=false"} {
		m := newTeam(t)
		m.chart(name, setting(name, "first"))
		m.helm("install", name, name, method)
		m.kubectl("patch configmap/"+name+" -p", `{"data": {"value": "rewritten"}}`)
		m.installs(charts(m.chart(name, setting(name, "second"))))
		if got := m.value(name); got != "second" {
			t.Errorf("%s has %s", name, got)
		}
	}
}

func TestHooksRunAfterAFailedInstall(t *testing.T) {
	m := newTeam(t)
	entry := m.chart("hooked", workload("hooked", "replicas: 1"), setting("migrated", "done")+"\n  annotations: {helm.sh/hook: post-install}")
	m.fails(charts(entry+", timeout: 5s"), "`wait: false`")
	m.lacks("configmap/migrated")
	m.installs(charts(entry + ", wait: false"))
	m.kubectl("get configmap/migrated")
}

func TestDefinitionsAreUpgraded(t *testing.T) {
	m := newTeam(t)
	m.write("kinds/crds/a.yaml", definition("firsts", "kinds.example.org", "First"))
	m.installs(charts(m.chart("kinds")))
	m.write("kinds/crds/a.yaml", strings.Replace(definition("firsts", "kinds.example.org", "First"), "names: {", "names: {shortNames: [fst], ", 1))
	m.write("kinds/crds/b.yaml", definition("seconds", "kinds.example.org", "Second"))
	m.write("kinds/crds/c.yaml", definition("thirds", "others.example.org", "Third"))
	m.installs(charts(m.chart("kinds", "apiVersion: kinds.example.org/v1\nkind: Second\nmetadata: {name: one}")))
	m.kubectl("wait crd/firsts.kinds.example.org --for=jsonpath={.spec.names.shortNames[0]}=fst")
	m.lacks("crd/thirds.others.example.org")
}

func TestChartNeedsTheAPIOfAnEarlierOne(t *testing.T) {
	m := newTeam(t)
	m.write("operator/crds/a.yaml", definition("probes", "operator.example.org", "Probe"))
	user := m.chart("user", `{{ if not (.Capabilities.APIVersions.Has "operator.example.org/v1") }}{{ fail "no operator" }}{{ end }}`)
	m.fails(charts(user), "no operator; correct it, or first apply")
	m.installs(charts(m.chart("operator"), user))
}

func TestPrivateRepositories(t *testing.T) {
	m := newTeam(t)
	m.chart("private", setting("{{ .Release.Name }}", "here"))
	m.helm("repo", "index", ".")
	archive, err := os.ReadFile(filepath.Join(m.dir, "private-1.0.0.tgz"))
	m.must(err)
	blob := func(kind, content string) string {
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content)))
		m.write("v2/private/blobs/"+digest, content)
		return fmt.Sprintf(`{"mediaType": "application/vnd.cncf.helm.%s", "digest": %q, "size": %d}`, kind, digest, len(content))
	}
	manifest := fmt.Sprintf(`{"schemaVersion": 2, "config": %s, "layers": [%s]}`, blob("config.v1+json", `{"name": "private"}`), blob("chart.content.v1.tar+gzip", string(archive)))
	const password = `p"a:ss`
	repository := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, sent, _ := r.BasicAuth(); {
		case sent != password:
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		case strings.Contains(r.URL.Path, "/manifests/"):
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(manifest))))
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(manifest))
		default:
			http.FileServer(http.Dir(m.dir)).ServeHTTP(w, r)
		}
	}))
	defer repository.Close()
	m.write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: repository.Certificate().Raw})))
	address := repository.Listener.Addr().String()
	for name, source := range map[string]string{"by-index": "private, repository: '" + repository.URL + "'", "by-oci": "'oci://" + address + "/private'"} {
		keys := fmt.Sprintf("registries: {servers: {%q: {ca: ca.crt, user: me, password: {file: password}}}}\n", address) +
			charts("version: 1.0.0, values: [values.yaml], name: "+name+", chart: "+source)
		m.write("values.yaml", "a: 1")
		m.write("password", "wrong")
		m.fails(keys, "401")
		m.write("password", password)
		m.installs(keys)
		m.write("values.yaml", "a: 2")
		m.installs(keys)
		m.kubectl("get configmap/" + name)
	}
}
