// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

// installed returns an add-on with some options, in a cluster with other add-ons.
func installed(t *testing.T, name string, options map[string][]string, others ...inventory.Addon) addons.Addon {
	t.Helper()
	known, _ := catalogue.Find(name)
	one := inventory.Addon{Name: name, Options: map[string][]string{}}
	for _, o := range known.Options {
		one.Options[o.Name] = o.Default
	}
	maps.Copy(one.Options, options)
	in := addons.Input{Images: map[string]string{}, Inventory: inventory.Inventory{Cluster: "demo", Addons: append(others, one), Hosts: []inventory.Host{
		{Name: "cp-1", Roles: []inventory.Role{inventory.ControlPlane, inventory.Etcd}}, {Name: "db-1", Roles: []inventory.Role{inventory.Etcd}},
	}}}
	for _, i := range known.Images {
		in.Images[i.Artifact] = "muster.local/" + i.Artifact + ":1.0.0"
	}
	a, err := addons.Switched(name, in)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Secrets are read from files. The module internal/bundle/modules/alertmanager reads the golden file.
func TestMonitoringReceivers(t *testing.T) {
	a := installed(t, catalogue.Monitoring, map[string][]string{
		"mail": {"a@example.org", "b@example.org"}, "mailServer": {"smtp.example.org:587"}, "mailFrom": {"c@example.org"}, "mailUser": {"c: \"x"},
		"webhook": {"https://example.org/?a=b&c"}, "watchdog": {"secret"},
	})
	golden.Equal(t, "alertmanager.yaml.golden", []byte(find[*corev1.ConfigMap](t, a).Data["alertmanager.yaml"]))
}

func TestMonitoringPrivateCA(t *testing.T) {
	const ca = "two\nlines\n"
	pod := find[*appsv1.Deployment](t, installed(t, catalogue.Monitoring, map[string][]string{"ca": {ca}})).Spec.Template.Spec
	if c := pod.Containers[1]; c.Name != "alertmanager" || len(c.Env) != 1 || c.Env[0].Name != "MUSTER_CA" || c.Env[0].Value != ca {
		t.Errorf("%s has %+v", c.Name, c.Env)
	}
}

// Prometheus reads the member of etcd on the node, not the one on a host without a kubelet.
func TestMonitoringMembers(t *testing.T) {
	config := find[*corev1.ConfigMap](t, installed(t, catalogue.Monitoring, nil)).Data["prometheus.yaml"]
	if !strings.Contains(config, `regex: "cp-1"`) || strings.Contains(config, "db-1") {
		t.Error(config)
	}
}

// docs/monitoring.md has each alert with the command to run next.
func TestAlertsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	var rules struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations struct{ Next string }
			}
		}
	}
	if err := yaml.Unmarshal([]byte(find[*corev1.ConfigMap](t, installed(t, catalogue.Monitoring, nil)).Data["rules.yaml"]), &rules); err != nil {
		t.Fatal(err)
	}
	places := strings.NewReplacer("{{ $labels.node }}", "HOST", "{{ $labels.instance }}", "HOST", "{{ $labels.namespace }}", "NAMESPACE", "{{ $labels.pod }}", "POD", "{{ $labels.persistentvolumeclaim }}", "NAME", "{{ $labels.name }}", "NAME")
	alerts := 0
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			alerts++
			if row := "| " + r.Alert + " | "; !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(row) + `.+ \| ` + regexp.QuoteMeta("`"+places.Replace(r.Annotations.Next)+"`")).Match(doc) {
				t.Errorf("%s: no row with `%s`", r.Alert, places.Replace(r.Annotations.Next))
			}
		}
	}
	if rows := len(regexp.MustCompile(`(?m)^\| [A-Z][A-Za-z]+ \| `).FindAll(doc, -1)); alerts < 20 || rows != alerts {
		t.Errorf("%d alerts, %d rows", alerts, rows)
	}
}
