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

// Edit is a change by an administrator or another program, which a step is about to overwrite.
type Edit struct {
	name    string // path of the file, or of the object in the API
	What    string // who has changed what, as a clause
	content string // to keep; empty if there is none
	Place   string // where such a change is kept, as a clause
}

// editable is a step that finds edits of something else than files.
type editable interface {
	Edits(ctx context.Context, h *host.Host) []Edit
}

// editsOf returns the edits that a step which is not done would overwrite.
func editsOf(ctx context.Context, h *host.Host, s Step) []Edit {
	if s, is := s.(editable); is {
		return s.Edits(ctx, h)
	}
	if _, undoes := s.(Revert); undoes { // it overwrites no edit
		return nil
	}
	var found []Edit
	all, _ := changes(ctx, h, s) // without them the step has no files of text
	for _, c := range all {
		old, exists := c.back.(File)
		next, _ := c.forth.(File)
		if c.Kind != TargetFile || c.forth == nil || old.Data == next.Data || !isEdited(h, c.Name) {
			continue
		}
		e := Edit{name: c.Name, What: c.Name + " was changed outside of muster", content: old.Data, Place: placeOf(c.Name)}
		if !exists {
			e.What = c.Name + " was removed outside of muster"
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
		text := e.What + "; this run undoes that"
		if e.content != "" {
			saved := fmt.Sprintf("%s/%s.%.8s", editsDir, path.Base(e.name), Checksum("%s", e.content))
			if err := h.WriteFile(saved, 0o600, "", strings.NewReader(e.content)); err != nil {
				return nil, fmt.Errorf("keep a copy of %s: %w", e.name, err)
			}
			text += ", and keeps a copy on the host in " + saved
		}
		warnings = append(warnings, text+". For a lasting change, "+e.Place)
	}
	return warnings, nil
}

// describeEdits returns the lines about edits that precede the difference of a step.
func describeEdits(ctx context.Context, h *host.Host, s Step) string {
	var text strings.Builder
	for _, e := range editsOf(ctx, h, s) {
		line := e.What + "; `muster apply` undoes that"
		if e.content != "" {
			line += ", and keeps a copy in " + editsDir
		}
		text.WriteString(Remark(line + ". For a lasting change, " + e.Place))
	}
	return text.String()
}

// Remark returns a sentence as lines of a difference.
func Remark(text string) string {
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
		{UnitDir + "kube", "use the inventory's key `arguments`, or `systemctl edit`"},
		{UnitDir, "use `systemctl edit`, whose drop-ins stay"},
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

// Edits finds the clients from which the step would take fields. No copy of a Secret is kept.
func (o Object) Edits(ctx context.Context, h *host.Host) []Edit {
	have, err := kube.Reader(ctx, h.API, o.As)(o.URL(""))
	if err != nil {
		return nil
	}
	if _, err = o.patch(ctx, h, "&dryRun=All"); !kube.IsConflict(err) {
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
	name := o.URL("")
	e := Edit{name: name, What: fmt.Sprintf("%s/%s was changed by %s", Collection(name), o.Name, strings.Join(others, " and ")), Place: placeOf(name)}
	if Collection(name) != "secrets" {
		text, _ := asYAML(have)
		e.content = cmp.Or(text, string(have))
	}
	return []Edit{e}
}
