// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/pki/catest"
)

// company is what the inventory has from the start.
const company = `
certificates: {ca: {certificate: ca.crt, key: ca.key}}
dataDirs: {etcd: /srv/etcd, containerd: /srv/containerd}
exposeMetrics: true
modules: [vxlan, dummy]
files: [{path: /etc/company/motd, content: hello}]
containerd: {dropIns: [devices.toml]}
dns:
  zones: {corp.example: [10.96.0.53]}
  upstream: ["10.96.0.53:54"]
  hosts: {db.corp.example: [192.0.2.3]}
  configMap: coredns-custom
manifests: [dns.yaml]
hosts:
`

const (
	criSettings = "version = 3\n[plugins.'io.containerd.cri.v1.runtime']\n"
	devices     = criSettings + "device_ownership_from_security_context = true\n"
	tokenIssuer = "https://tokens.example.org"
)

// integrations is a cluster to which a company adds its own settings, and other projects.
type integrations struct {
	servers
	bundle *bundle.Bundle
	root   catest.CA
}

// TestIntegrations installs other projects with their defaults. They survive apply, a reboot and an upgrade.
//
//verify:uses internal/bundle/modules/helm internal/bundle/modules/crictl internal/bundle/modules/metrics-server
func TestIntegrations(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bundle")
	t.Setenv("MUSTER_BUNDLE", dir)
	machines := []lab.Machine{{Name: "cp-1", System: "redhat"}, {Name: "w-1", System: "ubuntu24"}}
	s := integrations{servers: newServers(t, lab.Spec{Name: "e2e-integrations", Machines: machines}), root: catest.New(t, "company", nil)}
	s.muster(t, "bundle", "build", "--only", "helm,crictl,metrics-server")
	s.muster(t, "bundle", "extract", "helm", "metrics-server", "--to", s.dir)
	var err error
	s.bundle, err = bundle.Open(dir)
	must(t, err)
	inOrder(t, []part{{"init", s.initCompany}})
	for _, p := range []part{
		{"runtimes", s.addRuntimes},
		{"a mesh chains its plugin", s.chainPlugin},
		{"metrics-server by its manifest", s.addManifest},
		{"and by its chart", s.addChart},
		{"wrong input restarts nothing", s.refusesInput},
		{"edits are reported", s.reportsEdits},
		{"all work", s.allWork},
		{"reboot", s.rebootAll},
		{"upgrade", s.upgrade},
		{"all still work", s.allWork},
		{"removal", s.removeAll},
		{"reset", s.leave},
	} {
		t.Run(p.name, p.run)
	}
}

// beside writes a file into the directory of the inventory.
func (s integrations) beside(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

func (s integrations) image(t *testing.T, artifact string) string {
	t.Helper()
	a, err := s.bundle.Lookup(artifact)
	must(t, err)
	return a.Ref
}

func contains(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func (s integrations) initCompany(t *testing.T) {
	ca := catest.New(t, "cluster", &s.root)
	dns, err := os.ReadFile("testdata/company-dns.yaml")
	must(t, err)
	s.beside(t, "ca.crt", ca.Cert+s.root.Cert)
	s.beside(t, "ca.key", ca.Key)
	s.beside(t, "devices.toml", devices)
	s.beside(t, "dns.yaml", strings.Replace(string(dns), "IMAGE", s.image(t, "coredns"), 1))
	s.edit(t, "\nhosts:\n", company)
	s.edit(t, "\napi:\n", "\napi:\n  serviceAccountIssuers: ['"+tokenIssuer+"']\n")
	s.on(t, "w-1", writeFile("/etc/cni/net.d/87-podman.conflist", fmt.Sprintf(bridged, "10.88.0.0/16")))
	s.bare["w-1"] = s.on(t, "w-1", state)
	s.install(t)
	contains(t, s.kubectl(t, "get", "deployment/dns", "-n", "company"), "1/1")
	must(t, os.Remove(filepath.Join(s.dir, "ca.key")))
	s.muster(t, "sample")
}

func (s integrations) refusesInput(t *testing.T) {
	const started = "systemctl show -p ExecMainStartTimestampMonotonic containerd kubelet kube-apiserver"
	running := s.on(t, "cp-1", started) + s.on(t, "w-1", started)
	restore := s.keepInventory(t)
	for _, c := range []struct{ after, text, want string }{
		{"devices.toml", criSettings + "enable_cdl = true", "unknown key"},
		{"devices.toml", criSettings + "max_container_log_line_size = 'long'", "cannot decode"},
		{"devices.toml", criSettings + "containerd.default_runtime_name = 'kata'", `"kata" is not defined`},
		{"devices.toml", "version = 3\n[plugins.'io.containerd.cri.v1.runtimes']\na = 1", "unknown plugin"},
		{"dns.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, date: {a: b}}", "date"},
		{"dns.yaml", "{apiVersion: apps/v1, kind: Deploymnt, metadata: {name: a}}", "does not know this kind"},
		{"dns.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: coredns, namespace: kube-system}}", "muster applies itself"},
		{"values.yaml", "image: none", "helm upgrade"},
	} {
		s.beside(t, "wrong", c.text)
		s.edit(t, c.after, c.after+", wrong")
		s.edit(t, "\nhosts:\n", "\nkubelet: {maxPods: 99}\nhosts:\n")
		if r := s.run(t, "muster", "", "apply"); r.code == 0 || !strings.Contains(r.stderr, c.want) {
			t.Errorf("want %q: %s", c.want, r)
		}
		restore()
	}
	// The repair of config.toml would restart containerd, with an inventory that was accepted before.
	const broken = "/etc/containerd/conf.d/broken.toml"
	s.on(t, "w-1", "cp /etc/containerd/config.toml /root/config.toml && sed -i '1i oom_score = -4' /etc/containerd/config.toml && echo '[a' >"+broken)
	if r := s.run(t, "muster", "", "apply"); r.code == 0 || !strings.Contains(r.stderr, broken) {
		t.Errorf("want a refusal that names %s: %s", broken, r)
	}
	s.on(t, "w-1", "cat /root/config.toml >/etc/containerd/config.toml && rm /root/config.toml "+broken)
	if now := s.on(t, "cp-1", started) + s.on(t, "w-1", started); now != running {
		t.Errorf("services were restarted:\n%s\n%s", running, now)
	}
}

func (s integrations) reportsEdits(t *testing.T) {
	s.on(t, "w-1", "sed -i '1i oom_score = -5' /etc/containerd/config.toml")
	corefile := s.kubectl(t, "get", "configmap/coredns", kubeSystem, "-o", "jsonpath={.data.Corefile}") + "\n# edited by hand\n"
	s.kubectl(t, "patch", "configmap/coredns", kubeSystem, "-p", fmt.Sprintf(`{"data": {"Corefile": %q}}`, corefile))
	s.client(t, "helm", "rollback", "metrics-server", "1", "-n", "metrics")
	for _, command := range []string{"plan", "apply"} {
		r := s.muster(t, command)
		t.Log(r)
		contains(t, r.String(), "config.toml was changed outside of muster", "/etc/containerd/conf.d", "coredns was changed by kubectl-patch", "key `dns`", "helm get values")
	}
	s.on(t, "w-1", "grep oom_score /var/lib/muster/edits/config.toml.*")
	s.on(t, "cp-1", "grep 'edited by hand' /var/lib/muster/edits/coredns.*")
}

func (s integrations) allWork(t *testing.T) {
	s.configureNVIDIA(t) // as its pod does at each start
	t.Run("runtimes and plugins", s.runtimesWork)
	t.Run("names", s.namesResolve)
	t.Run("identity", s.hasIdentity)
	t.Run("metrics", s.servesMetrics)
	s.top(t)
	s.on(t, "cp-1", "test -d /srv/etcd/member && test -d /srv/containerd/io.containerd.content.v1.content && grep hello /etc/company/motd")
	s.exits(t, 0, "", "drift")
	s.exits(t, 0, "is healthy", "status")
}

func (s integrations) namesResolve(t *testing.T) {
	for name, address := range map[string]string{"a.corp.example": "192.0.2.1", "www.example.org": "192.0.2.2", "db.corp.example": "192.0.2.3", "peer.vpn.example": "192.0.2.4"} {
		eventually(t, 20*time.Second, name, func() error {
			if r := s.run(t, "kubectl", "", "exec", "deployment/hello", "--", "nslookup", "-type=a", name+"."); !strings.Contains(r.stdout, address) {
				return errors.New(r.String())
			}
			return nil
		})
	}
}

func (s integrations) hasIdentity(t *testing.T) {
	root := "--certificate-authority=" + s.fileWith(t, s.root.Cert)
	contains(t, s.kubectl(t, root, "--as=system:serviceaccount:default:default", "get", "configmap/cluster-info", "-n", "kube-public", "-o", "yaml"), "server: https://")
	if got := s.on(t, "cp-1", "grep -c BEGIN /etc/kubernetes/pki/ca.crt"); got != "1" {
		t.Errorf("%s CAs identify clients", got)
	}
}

func hasLongToken(t *testing.T, token string) {
	t.Helper()
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	var claims struct {
		Iss      string
		Iat, Exp int
	}
	must(t, errors.Join(err, json.Unmarshal(payload, &claims)))
	if claims.Iss != tokenIssuer || claims.Exp-claims.Iat != 365*24*3600 {
		t.Errorf("the token of a pod has %+v", claims)
	}
}

// servesMetrics has the selectors, ports and schemes of kube-prometheus-stack.
func (s integrations) servesMetrics(t *testing.T) {
	s.kubectl(t, "create", "clusterrolebinding", "scrape", "--clusterrole=system:monitoring", "--serviceaccount=default:default")
	defer s.kubectl(t, "delete", "clusterrolebinding", "scrape")
	token := s.kubectl(t, "create", "token", "default")
	for _, c := range []struct{ selector, url, metric, anonymous string }{
		{"component=kube-scheduler", "https://%s:10259", "scheduler_pending_pods", "403"},
		{"component=kube-controller-manager", "https://%s:10257", "workqueue_depth", "403"},
		{"component=etcd", "http://%s:2381", "etcd_server_has_leader", "200"},
		{"k8s-app=kube-proxy", "http://%s:10249", "kubeproxy_sync_proxy_rules", "200"},
	} {
		address := s.kubectl(t, "get", "pods", kubeSystem, "-l", c.selector, "--field-selector=status.phase=Running,spec.nodeName=cp-1", "-o", "jsonpath={.items[0].status.podIP}")
		curl := "curl -sk " + fmt.Sprintf(c.url, address) + "/metrics"
		s.on(t, "w-1", curl+" -H 'Authorization: Bearer "+token+"' | grep -c ^"+c.metric)
		contains(t, s.on(t, "w-1", curl+" -o /dev/null -w '%{http_code}'"), c.anonymous)
	}
}

func (s integrations) removeAll(t *testing.T) {
	s.beside(t, "muster.yaml", regexp.MustCompile(`(?m)^ *(charts|manifests|files|containerd|exposeMetrics): .*\n`).ReplaceAllString(s.file(t), ""))
	s.exits(t, 0, "uninstalls metrics/metrics-server", "plan")
	t.Log(s.muster(t, "apply"))
	const want = "deployment.apps/hello deployment.apps/coredns daemonset.apps/kube-network-policies"
	if got := strings.Fields(s.kubectl(t, "get", "deployments,daemonsets", "-A", "-o", "name")); strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := s.kubectl(t, "get", "runtimeclass", "crun", "nvidia", "--ignore-not-found", "-o", "name"); path.Base(got) != "nvidia" || strings.Contains(got, "crun") {
		t.Errorf("RuntimeClasses: %s", got)
	}
	s.kubectl(t, "get", "namespace", "company")
	s.on(t, "w-1", "test ! -e /etc/company/motd")
	s.unchanged(t)
}
