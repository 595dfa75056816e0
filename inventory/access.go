// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/pki/pemcerts"
	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

// OIDC is an OpenID Connect provider, through which people log in. Without one Issuer
// is empty.
type OIDC struct {
	Issuer        string   // https URL
	ClientID      string   // that the provider has for this cluster
	UsernameClaim string   // claim of the token that is the user's name
	GroupsClaim   string   // claim that has the groups
	Scopes        []string // more scopes that `muster kubeconfig --oidc` requests
	CA            TextFile // CA of the issuer's certificate, PEM; none: those of the hosts
	// ClientSecret is that of a desktop client, which all its users have. The API server does not need it.
	ClientSecret string
}

// TextFile is a file beside the inventory whose content is part of the cluster's
// configuration.
type TextFile struct {
	Path string
	Text string // empty if the inventory was read by Parse, which reads no other file
	// Private is as in Attachment.
	Private bool
}

// MarshalYAML returns the path.
func (f TextFile) MarshalYAML() (any, error) { return f.Path, nil }

// Warning returns why the claim for names is unsafe with the provider, or "". Entra ID sends no email_verified,
// so the API server accepts any address.
func (o OIDC) Warning() string {
	entra := strings.HasPrefix(o.Issuer, "https://login.microsoftonline.") || strings.HasPrefix(o.Issuer, "https://sts.windows.net/")
	if !entra || o.UsernameClaim != "email" {
		return ""
	}
	return "Entra ID does not verify the claim email, so one person can get the rights of another: set `usernameClaim: oid` in api.oidc, and see `muster help logins`"
}

func (o *OIDC) keys() []key {
	return []key{
		{"issuer", field(&o.Issuer, (*reader).issuer), "", "URL of the provider; required"},
		{"clientID", field(&o.ClientID, (*reader).text), "", "client ID that is registered with the provider for this cluster; required"},
		{"clientSecret", field(&o.ClientSecret, (*reader).text), "",
			"client secret, for providers such as Google that require one from desktop clients; every kubeconfig created with `--oidc` contains it"},
		{"usernameClaim", field(&o.UsernameClaim, (*reader).text), "email", "claim that contains the user's name"},
		{"groupsClaim", field(&o.GroupsClaim, (*reader).text), "groups", "claim that contains the user's groups"},
		{"scopes", items(&o.Scopes, (*reader).text).inOneLine(), "", "more scopes to request"},
		{"ca", field(&o.CA, (*reader).caFile), "", "file with the CA of the issuer's certificate; default: the system CAs of the control planes"},
	}
}

func (r *reader) oidc(v value) OIDC {
	o := OIDC{UsernameClaim: "email", GroupsClaim: "groups"}
	r.section(v, o.keys())
	for _, key := range []string{"issuer", "clientID"} {
		r.require(v.path, key)
	}
	return o
}

// issuer reads a URL that the API server accepts as an issuer
// (k8s.io/apiserver/pkg/apis/apiserver/validation, validateURL).
func (r *reader) issuer(v value) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		r.fault(v.path, "write it as https://login.example.org, exactly as the provider has it", "%q is not the URL of an issuer", s)
		return ""
	}
	return s
}

// textFile reads the name of a file and, if the inventory's directory is known, the file.
// problem returns what is wrong with its content, and what to write instead.
func (r *reader) textFile(v value, problem func(text []byte) (problem, hint string)) TextFile {
	f := TextFile{Path: r.localPath(v)}
	if f.Path == "" || r.dir == "" {
		return f
	}
	data, err := os.ReadFile(inDir(r.dir, f.Path))
	if err != nil {
		r.fault(v.path, "a relative path is resolved from the directory of this file", "%v", err)
		return f
	}
	f.Text, f.Private = textfile.Decode(string(data)), r.isPrivate(f.Path)
	if wrong, hint := problem([]byte(f.Text)); wrong != "" {
		r.fault(v.path, hint, "%s %s", f.Path, wrong)
	}
	return f
}

// localPath reads the path of a file on this computer, relative to the inventory.
func (r *reader) localPath(v value) string { return r.beside(v, r.text(v)) }

// inDir returns the path of a file that an inventory in dir refers to.
func inDir(dir, name string) string {
	if path.IsAbs(name) {
		return name
	}
	return path.Join(dir, name)
}

func (r *reader) caFile(v value) TextFile { return r.textFile(v, certificates) }

// certificates returns what is wrong with a file of CAs.
func certificates(text []byte) (problem, hint string) {
	const want = "write the path of a file that begins with -----BEGIN CERTIFICATE-----"
	switch n, ok := pemcerts.Count(text); {
	case !ok:
		return "contains a PEM block that is not a certificate", want
	case n == 0:
		return "has no certificate", want
	}
	return "", ""
}

func (r *reader) audit(v value) TextFile {
	if s := r.text(v); s == AuditNone || s == AuditMetadata || s == "" {
		return TextFile{Path: s}
	}
	return r.textFile(v, auditPolicy)
}

// isFile reports whether the value of API.Audit names a file.
func (f TextFile) isFile() bool {
	return f.Path != AuditNone && f.Path != AuditMetadata && f.Path != ""
}

// auditPolicy returns what is wrong with a policy for which the API server would not start
// (k8s.io/apiserver/pkg/audit/policy, LoadPolicyFromBytes).
func auditPolicy(text []byte) (problem, hint string) {
	const example = "an audit policy needs apiVersion: audit.k8s.io/v1, kind: Policy, and rules that each have a level; or write none or metadata instead of a file"
	var policy struct {
		APIVersion string      `yaml:"apiVersion"`
		Kind       string      `yaml:"kind"`
		OmitStages []string    `yaml:"omitStages"`
		Rules      []auditRule `yaml:"rules"`
	}
	if err := yaml.Unmarshal(text, &policy); err != nil {
		return "is not an audit policy: " + yamlerror.Locate(text, err).Error(), example
	}
	if policy.APIVersion != "audit.k8s.io/v1" || policy.Kind != "Policy" || len(policy.Rules) == 0 {
		return "is not an audit policy", example
	}
	if problem := auditStages(policy.OmitStages); problem != "" {
		return "has " + problem, "stages: " + strings.Join(stages, ", ")
	}
	for i, rule := range policy.Rules {
		if problem, hint := rule.check(); problem != "" {
			return fmt.Sprintf("has %s in rules[%d]", problem, i), hint
		}
	}
	return "", ""
}

// auditRule has the checked fields of a rule.
type auditRule struct {
	Level           string   `yaml:"level"`
	OmitStages      []string `yaml:"omitStages"`
	Namespaces      []string `yaml:"namespaces"`
	NonResourceURLs []string `yaml:"nonResourceURLs"`
	Resources       []struct {
		Group         string   `yaml:"group"`
		Resources     []string `yaml:"resources"`
		ResourceNames []string `yaml:"resourceNames"`
	} `yaml:"resources"`
}

var stages = []string{"RequestReceived", "ResponseStarted", "ResponseComplete", "Panic"}

func auditStages(omitted []string) string {
	for _, s := range omitted {
		if !slices.Contains(stages, s) {
			return fmt.Sprintf("the stage %q", s)
		}
	}
	return ""
}

// check applies the rules of k8s.io/apiserver/pkg/apis/audit/validation.
func (r auditRule) check() (problem, hint string) {
	if levels := []string{"None", "Metadata", "Request", "RequestResponse"}; !slices.Contains(levels, r.Level) {
		return fmt.Sprintf("the level %q", r.Level), "levels: " + strings.Join(levels, ", ")
	}
	if problem := auditStages(r.OmitStages); problem != "" {
		return problem, "stages: " + strings.Join(stages, ", ")
	}
	if len(r.NonResourceURLs) > 0 && len(r.Resources)+len(r.Namespaces) > 0 {
		return "nonResourceURLs beside resources or namespaces", "write two rules"
	}
	for _, u := range r.NonResourceURLs {
		if u != "*" && (!strings.HasPrefix(u, "/") || strings.Contains(strings.TrimSuffix(u, "*"), "*")) {
			return fmt.Sprintf("the URL %q", u), "write it as /healthz* or *"
		}
	}
	for _, resource := range r.Resources {
		if strings.Contains(resource.Group, "/") {
			return fmt.Sprintf("the group %q", resource.Group), "write it without a version: apps"
		}
		if len(resource.ResourceNames) > 0 && len(resource.Resources) == 0 {
			return "resourceNames without resources", "add resources"
		}
	}
	return "", ""
}

func (p *PodSecurity) keys() []key {
	return []key{
		{"enforce", choice(&p.Enforce, "a Pod Security Standard", Baseline, Restricted, Privileged), "",
			"standard that pods must meet; default: baseline, and muster labels the namespaces of manifests and charts that need more"},
	}
}
