// SPDX-License-Identifier: Apache-2.0

package oracle_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/apiserver/pkg/apis/audit"
	"k8s.io/apiserver/pkg/audit/policy"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/pod-security-admission/admission/api/load"
	"k8s.io/pod-security-admission/admission/api/validation"
	"k8s.io/pod-security-admission/api"
	podsecurity "k8s.io/pod-security-admission/policy"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/addons"
	own "github.com/muster-project/muster/internal/kube/podsecurity"
	"github.com/muster-project/muster/templates"
)

func TestAuditedRequests(t *testing.T) {
	level := func(p templates.AuditPolicy, a authorizer.AttributesRecord) audit.Level {
		t.Helper()
		text, err := p.Render()
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := policy.LoadPolicyFromBytes(text)
		if err != nil {
			t.Fatal(err)
		}
		a.User = &user.DefaultInfo{Name: "alice"}
		return policy.NewPolicyRuleEvaluator(parsed).EvaluatePolicyRule(a).Level
	}
	resource := func(group, name string) authorizer.AttributesRecord {
		return authorizer.AttributesRecord{Verb: "update", APIGroup: group, Resource: name, ResourceRequest: true}
	}
	for _, c := range []struct {
		request authorizer.AttributesRecord
		want    audit.Level
	}{
		{resource("", "secrets"), audit.LevelMetadata},
		{resource("rbac.authorization.k8s.io", "clusterrolebindings"), audit.LevelMetadata},
		{authorizer.AttributesRecord{Verb: "get", Path: "/metrics"}, audit.LevelMetadata},
		{resource("coordination.k8s.io", "leases"), audit.LevelNone},
		{resource("", "events"), audit.LevelNone},
		{resource("events.k8s.io", "events"), audit.LevelNone},
		{authorizer.AttributesRecord{Verb: "get", Path: "/readyz"}, audit.LevelNone},
		{authorizer.AttributesRecord{Verb: "get", Path: "/livez/etcd"}, audit.LevelNone},
	} {
		if got := level(templates.AuditPolicy{}, c.request); got != c.want {
			t.Errorf("%+v: %s, want %s", c.request, got, c.want)
		}
		if got := level(templates.AuditPolicy{Off: true}, c.request); got != audit.LevelNone {
			t.Errorf("%+v: %s without an audit log", c.request, got)
		}
	}
}

func TestPodSecurityIsValid(t *testing.T) {
	for enforce, want := range map[string][2]string{"privileged": {"privileged", "baseline"}, "baseline": {"baseline", "baseline"}, "restricted": {"restricted", "restricted"}} {
		text, err := templates.Admission{Enforce: enforce}.Render()
		if err != nil {
			t.Fatal(err)
		}
		var admission apiserverv1.AdmissionConfiguration
		if err := yaml.UnmarshalStrict(text, &admission); err != nil {
			t.Fatal(err)
		}
		data, err := json.Marshal(admission.Plugins[1].Configuration)
		if err != nil {
			t.Fatal(err)
		}
		config, err := load.LoadFromData(data)
		if err != nil {
			t.Fatalf("%q: %v", enforce, err)
		}
		if errs := validation.ValidatePodSecurityConfiguration(config); len(errs) > 0 {
			t.Errorf("%q: %v", enforce, errs)
		}
		if d := config.Defaults; d.Enforce != want[0] || d.Warn != want[1] || d.Audit != want[1] || len(config.Exemptions.Namespaces) != 1 {
			t.Errorf("%q: %+v, %+v", enforce, d, config.Exemptions)
		}
	}
}

// Upstream's test pods each pass or fail one check. They are those of the oldest supported version.
func TestBaselineIsUpstreams(t *testing.T) {
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "k8s.io/pod-security-admission").Output()
	if err != nil {
		t.Fatal(err)
	}
	evaluator, err := podsecurity.NewEvaluator(podsecurity.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(strings.TrimSpace(string(module)) + "/test/testdata/*/v1.35/*/*.yaml")
	if len(files) < 100 {
		t.Fatalf("only %d test pods", len(files))
	}
	for _, file := range files {
		var pod corev1.Pod
		text, err := os.ReadFile(file)
		if err := errors.Join(err, yaml.Unmarshal(text, &pod)); err != nil {
			t.Fatal(err)
		}
		baseline := api.LevelVersion{Level: api.LevelBaseline, Version: api.LatestVersion()}
		want := podsecurity.AggregateCheckResults(evaluator.EvaluatePod(baseline, &pod.ObjectMeta, &pod.Spec))
		if reason := own.Reason("v1", "Pod", string(text)); want.Allowed != (reason == "") {
			t.Errorf("%s: %q, and upstream has %q", file, reason, want.ForbiddenDetail())
		}
	}
}

// The sample runs in a cluster that enforces the strictest standard.
func TestSampleMeetsRestricted(t *testing.T) {
	addon, err := addons.Sample("x")
	if err != nil {
		t.Fatal(err)
	}
	evaluator, err := podsecurity.NewEvaluator(podsecurity.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, o := range addon.Objects {
		if o.Kind != "Deployment" {
			continue
		}
		var d appsv1.Deployment
		if err := yaml.UnmarshalStrict(o.YAML, &d); err != nil {
			t.Fatal(err)
		}
		found = true
		strictest := api.LevelVersion{Level: api.LevelRestricted, Version: api.LatestVersion()}
		if r := podsecurity.AggregateCheckResults(evaluator.EvaluatePod(strictest, &d.Spec.Template.ObjectMeta, &d.Spec.Template.Spec)); !r.Allowed {
			t.Errorf("%s: %s", o.Name, r.ForbiddenDetail())
		}
	}
	if !found {
		t.Error("the sample has no Deployment")
	}
}
