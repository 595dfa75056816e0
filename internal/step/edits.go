// SPDX-License-Identifier: Apache-2.0

package step

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/templates"
)

// editsDir has the copies of edits that were overwritten. Only root can read it.
const editsDir = "/var/lib/muster/edits"

// edit is a change by an administrator or another program, which a step is about to overwrite.
type edit struct {
	name    string // path of the file, or of the object in the API
	what    string // who has changed what, as a clause
	content string // to keep; empty if there is none
	place   string // where such a change is kept, as a clause
}

// editable is a step that finds edits of something else than files.
type editable interface {
	edits(ctx context.Context, h *host.Host) []edit
}

// editsOf returns the edits that a step which is not done would overwrite.
func editsOf(ctx context.Context, h *host.Host, s Step) []edit {
	if s, is := s.(editable); is {
		return s.edits(ctx, h)
	}
	if _, undoes := s.(Revert); undoes { // it overwrites no edit
		return nil
	}
	var found []edit
	all, _ := changes(ctx, h, s) // without them the step has no files of text
	for _, c := range all {
		old, exists := c.back.(File)
		next, _ := c.forth.(File)
		if c.Kind != TargetFile || c.forth == nil || old.Data == next.Data || !isEdited(h, c.Name) {
			continue
		}
		e := edit{name: c.Name, what: c.Name + " was changed outside of muster", content: old.Data, place: placeOf(c.Name)}
		if !exists {
			e.what = c.Name + " was removed outside of muster"
		}
		found = append(found, e)
	}
	return found
}

// KeepEdits is called before a step is executed. It saves a copy of each edit that the step overwrites, and
// returns a warning for each, and for each file that the step closes to other users.
func KeepEdits(ctx context.Context, h *host.Host, s Step) (warnings []string, err error) {
	if f, is := s.(Files); is {
		warnings = f.closes(h)
	}
	for _, e := range editsOf(ctx, h, s) {
		text := e.what + "; this run undoes that"
		if e.content != "" {
			saved := fmt.Sprintf("%s/%s.%.8s", editsDir, path.Base(e.name), checksum("%s", e.content))
			if err := h.WriteFile(saved, 0o600, "", strings.NewReader(e.content)); err != nil {
				return nil, fmt.Errorf("keep a copy of %s: %w", e.name, err)
			}
			text += ", and keeps a copy on the host in " + saved
		}
		warnings = append(warnings, text+". For a lasting change, "+e.place)
	}
	return warnings, nil
}

// describeEdits returns the lines about edits that precede the difference of a step.
func describeEdits(ctx context.Context, h *host.Host, s Step) string {
	var text strings.Builder
	for _, e := range editsOf(ctx, h, s) {
		line := e.what + "; `muster apply` undoes that"
		if e.content != "" {
			line += ", and keeps a copy in " + editsDir
		}
		text.WriteString(remark(line + ". For a lasting change, " + e.place))
	}
	return text.String()
}

// remark returns a sentence as lines of a difference.
func remark(text string) string {
	const indent = 6 // of differences in `muster plan`
	return prose.Fold("! "+text, prose.Width-indent) + "\n"
}

// placeOf returns where a change of one of muster's files or objects is supported.
func placeOf(name string) string {
	const resources = "edit the inventory or its files; its key `resources` has the replicas, CPU and memory of CoreDNS and add-ons"
	for _, p := range []struct{ prefix, place string }{
		{templates.ContainerdRegistryHosts, "use the inventory's key `registries`"},
		{templates.OwnRegistryHosts, "use the inventory's key `registries`"},
		{"/etc/containerd/", "use the inventory's key `containerd`, or a file of your own in " + templates.ContainerdDropInDir},
		{unitDir + "kube", "use the inventory's key `arguments`, or `systemctl edit`"},
		{unitDir, "use `systemctl edit`, whose drop-ins stay"},
		{templates.KubeletConfigPath, "use the inventory's key `kubelet`"},
		{templates.SchedulerConfigPath, "use the inventory's key `scheduler`"},
		{templates.AuditPolicyPath, "use the inventory's key `api.audit`"},
		{templates.SysctlPath, "use the inventory's key `sysctl`"},
		{templates.ModulesLoadPath, "use the inventory's key `modules`"},
		{kube.SystemConfigMaps + "/coredns", "use the inventory's key `dns`, which can also name a ConfigMap for others to edit"},
		{"/apis/apps/v1/namespaces/kube-system/", resources},
		{"/apis/apps/v1/namespaces/cert-manager/", resources},
	} {
		if strings.HasPrefix(name, p.prefix) {
			return p.place
		}
	}
	return "edit the inventory or its files (`muster help integrations`)"
}

// conflicting matches a manager in the API server's answer to an apply
// (k8s.io/apimachinery/pkg/util/managedfields/internal, NewConflictError).
var conflicting = regexp.MustCompile(`conflicts? with "([^"]+)"`)

// edits finds the clients from which the step would take fields. No copy of a Secret is kept.
func (o Object) edits(ctx context.Context, h *host.Host) []edit {
	have, err := host.Reader(ctx, h.API, o.As)(o.url(""))
	if err != nil {
		return nil
	}
	if _, err = o.patch(ctx, h, "&dryRun=All"); !host.IsConflict(err) {
		return nil
	}
	var others []string
	for _, m := range conflicting.FindAllStringSubmatch(err.Error(), -1) {
		if !strings.HasPrefix(m[1], FieldManager) {
			others = append(others, m[1])
		}
	}
	if others == nil {
		return nil
	}
	name := o.url("")
	e := edit{name: name, what: fmt.Sprintf("%s/%s was changed by %s", collection(name), o.Name, strings.Join(others, " and ")), place: placeOf(name)}
	if collection(name) != "secrets" {
		text, _ := asYAML(have)
		e.content = cmp.Or(text, string(have))
	}
	return []edit{e}
}

func (m Manifest) edits(ctx context.Context, h *host.Host) []edit {
	o, err := m.object(ctx, h)
	if err != nil {
		return nil // no object of an unknown kind exists
	}
	return o.edits(ctx, h)
}
