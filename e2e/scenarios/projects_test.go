// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

const nvidiaToolkit = "github.com/NVIDIA/nvidia-container-toolkit/cmd/nvidia-ctk@v1.20.2"

// downloadCrun unpacks that of Debian 13 into ./root. Debian 12's refuses containerd's version of the OCI specification.
const downloadCrun = `mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -1)
mkdir -p lists/partial && echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >sources.list
set -- -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o Acquire::Languages=none
apt-get "$@" update && apt-get "$@" download crun libyajl2
for deb in *.deb; do dpkg-deb -x "$deb" root; done`

// here runs a script on this computer, in the directory of the programs.
func (s integrations) here(t *testing.T, script string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = s.dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return string(out)
}

// pipe runs a command on the worker with the output of a script of this computer.
func (s integrations) pipe(t *testing.T, script, command string) {
	t.Helper()
	must(t, s.lab.Stream(t.Context(), "w-1", command, strings.NewReader(s.here(t, script)), io.Discard))
}

// addRuntimes adds Debian's crun by the inventory, and a runtime by NVIDIA's toolkit, which is runc without a GPU.
func (s integrations) addRuntimes(t *testing.T) {
	s.edit(t, "- name: w-1\n", "- name: w-1\n    containerd: {runtimes: {crun: {binary: /usr/bin/crun}}}\n")
	s.exits(t, 5, "does not have /usr/bin/crun", "apply")
	s.here(t, downloadCrun)
	s.here(t, `CGO_ENABLED=1 GOBIN="$PWD/root/usr/bin" go install `+nvidiaToolkit)
	s.pipe(t, "tar -C root -c usr/bin usr/lib", "tar -C / -x --no-overwrite-dir")
	s.configureNVIDIA(t)
	s.on(t, "w-1", "systemctl restart containerd")
	s.kubectl(t, "apply", "-f", s.fileWith(t, "apiVersion: node.k8s.io/v1\nkind: RuntimeClass\nmetadata: {name: nvidia}\nhandler: nvidia"))
	if r := s.muster(t, "apply"); strings.Contains(r.stderr, "outside of muster") {
		t.Error(r)
	}
}

func (s integrations) configureNVIDIA(t *testing.T) {
	s.on(t, "w-1", "nvidia-ctk runtime configure --runtime=containerd --nvidia-runtime-path=/usr/local/bin/runc")
}

// chainPlugin edits the first configuration as the installer of Istio does, and replaces a plugin as that of Calico does.
func (s integrations) chainPlugin(t *testing.T) {
	file := s.on(t, "w-1", "ls /etc/cni/net.d/*.conflist | head -1")
	var list struct {
		Version string                       `json:"cniVersion"`
		Name    string                       `json:"name"`
		Plugins []map[string]json.RawMessage `json:"plugins"`
	}
	must(t, json.Unmarshal([]byte(s.on(t, "w-1", "cat "+file)), &list))
	list.Plugins = append(list.Plugins, map[string]json.RawMessage{"type": []byte(`"tuning"`), "sysctl": []byte(`{"net.core.somaxconn": "777"}`)})
	text, err := json.Marshal(list)
	must(t, err)
	s.on(t, "w-1", writeFile(file+".tmp", string(text))+"\nmv "+file+".tmp "+file+" && echo another build >>/opt/cni/bin/loopback")
	s.on(t, "w-1", "sed -i s/cni0/wrong/ "+file)
	eventually(t, 10*time.Second, "muster's part is repaired", func() error {
		_, err := s.hosts.Run(t.Context(), "w-1", "grep cni0 "+file+" && grep tuning "+file)
		return err
	})
}

func (s integrations) runtimesWork(t *testing.T) {
	for _, class := range []string{"crun", "nvidia"} {
		s.kubectl(t, "run", class, "--image="+s.image(t, "agnhost"), `--overrides={"spec": {"runtimeClassName": "`+class+`"}}`, "--", "pause")
		if r := s.run(t, "kubectl", "", "wait", "--for=condition=Ready", "pod/"+class, "--timeout=2m"); r.code != 0 {
			t.Fatal(s.kubectl(t, "describe", "pod/"+class))
		}
		contains(t, s.kubectl(t, "exec", class, "--", "cat", "/proc/sys/net/core/somaxconn"), "777")
		contains(t, s.on(t, "w-1", "crictl pods --name "+class), "default 0 "+class)
		hasLongToken(t, s.kubectl(t, "exec", class, "--", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/token"))
		s.kubectl(t, "delete", "pod/"+class)
	}
	contains(t, s.on(t, "w-1", "crictl info"), `"device_ownership_from_security_context": true`)
	s.on(t, "w-1", "ctr version && test -S /run/nri/nri.sock && test -x /opt/cni/bin/macvlan && grep -c 'another build' /opt/cni/bin/loopback")
}

// metricsServer returns the directory with its source.
func (s integrations) metricsServer(t *testing.T) string {
	module, err := filepath.Abs("../../internal/bundle/modules/metrics-server")
	must(t, err)
	const name = "sigs.k8s.io/metrics-server"
	return strings.TrimSpace(s.here(t, fmt.Sprintf("cd %q; go mod download %s; go list -m -f {{.Dir}} %[2]s", module, name)))
}

// addManifest changes only the image, as the lab has no registry. Then it removes the manifest again.
func (s integrations) addManifest(t *testing.T) {
	s.pipe(t, "cat metrics-server*.tar", "ctr -n k8s.io images import --local -")
	manifest := s.kubectl(t, "kustomize", s.metricsServer(t)+"/manifests/base")
	s.beside(t, "metrics.yaml", regexp.MustCompile(`image: \S+`).ReplaceAllString(manifest, "image: "+s.image(t, "metrics-server")))
	restore := s.keepInventory(t)
	s.edit(t, "dns.yaml", "dns.yaml, metrics.yaml")
	t.Log(s.muster(t, "apply"))
	s.top(t)
	s.unchanged(t)
	restore()
	s.exits(t, 0, "deletes deployments/metrics-server -n kube-system", "plan")
	s.muster(t, "apply", "--yes") // it returns to an earlier inventory
}

// addChart interrupts the first attempt, and ends with a change of the values.
func (s integrations) addChart(t *testing.T) {
	s.client(t, "helm", "package", s.metricsServer(t)+"/charts/metrics-server", "--version=1.0.0", "--destination", s.dir)
	repository, tag, _ := strings.Cut(s.image(t, "metrics-server"), ":")
	values := fmt.Sprintf("image: {repository: %s, tag: %s}\n", repository, tag)
	s.beside(t, "values.yaml", values)
	s.edit(t, "\nhosts:\n", "\ncharts: [{name: metrics-server, namespace: metrics, archive: metrics-server-1.0.0.tgz, values: [values.yaml]}]\nhosts:\n")
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	var first sync.WaitGroup
	first.Go(func() { t.Log(s.runIn(ctx, t, "", nil, "muster", "apply")) })
	s.run(t, "kubectl", "", "wait", "--for=create", "deployment/metrics-server", "-n", "metrics", "--timeout=3m")
	kill()
	first.Wait()
	contains(t, s.client(t, "helm", "history", "metrics-server", "-n", "metrics"), "pending-install")
	t.Log(s.muster(t, "apply"))

	s.client(t, "helm", "repo", "index", s.dir)
	serve(t, s.listen(t, "10.77.0.1:8879"), http.FileServer(http.Dir(s.dir)))
	restore := s.keepInventory(t)
	s.edit(t, "archive: metrics-server-1.0.0.tgz", "chart: metrics-server, repository: 'http://10.77.0.1:8879', version: 1.0.0")
	s.beside(t, "values.yaml", values+"service: {labels: {from: values}}\n")
	s.muster(t, "apply")
	contains(t, s.kubectl(t, "get", "services", "-n", "metrics", "-l", "from=values"), "metrics-server")
	restore()
	s.muster(t, "apply", "--yes")
}
