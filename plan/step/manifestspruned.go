// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/host"
)

// ManifestsPruned deletes the objects and releases that the inventory has installed and no longer has. It deletes no data:
// volumes, claims, namespaces and definitions of kinds stay, and a release with one of these is refused.
type ManifestsPruned struct {
	As       host.Credentials
	Objects  []Manifest `json:",omitempty"` // that stay, without YAML
	Releases []string   `json:",omitempty"` // that stay, as namespace/name
}

var _ = declare[ManifestsPruned]("manifests-pruned", ReasonOther)

func (ManifestsPruned) String() string { return "remove former manifests and charts" }

// Touches returns nil: the step changes nothing on the host.
func (ManifestsPruned) Touches() []Touch { return nil }

// former returns the entries that the inventory no longer has.
func (p ManifestsPruned) former(ctx context.Context, h *host.Host) (tracked, error) {
	t, err := readTracked(ctx, h, p.As)
	if err != nil {
		return tracked{}, err
	}
	stay, err := among(ctx, h, t.Created, p.Objects)
	if err != nil {
		return tracked{}, err
	}
	return tracked{Created: withoutEntries(t.Created, stay...), Releases: withoutEntries(t.Releases, p.Releases...)}, nil
}

func holdsData(collection string) bool {
	return slices.Contains(withData, collection) || collection == "persistentvolumes"
}

func (p ManifestsPruned) describe(ctx context.Context, h *host.Host) string {
	var text strings.Builder
	former, _ := p.former(ctx, h) // Done reports the error
	for _, object := range former.Created {
		if holdsData(collection(object)) {
			fmt.Fprintf(&text, "leaves %s, which may hold data\n", kubectlName(object))
		} else {
			fmt.Fprintln(&text, "deletes", kubectlName(object))
		}
	}
	for _, release := range former.Releases {
		fmt.Fprintln(&text, "uninstalls", release)
	}
	return text.String()
}

// Done reports whether there is nothing to delete.
func (p ManifestsPruned) Done(ctx context.Context, h *host.Host) (bool, error) {
	former, err := p.former(ctx, h)
	return err == nil && len(former.Created)+len(former.Releases) == 0, err
}

// Do deletes the newest objects first, and the releases after them, as these may have their controllers.
func (p ManifestsPruned) Do(ctx context.Context, h *host.Host) error {
	former, err := p.former(ctx, h)
	if err != nil {
		return err
	}
	var installed []Chart
	for _, release := range slices.Backward(former.Releases) {
		c := Chart{As: p.As, Namespace: path.Dir(release), Name: path.Base(release)}
		if exists, err := c.removable(ctx, h); err != nil {
			return err
		} else if exists {
			installed = append(installed, c)
		}
	}
	for _, object := range slices.Backward(former.Created) {
		if err := p.remove(ctx, h, object); err != nil && !host.IsNotFound(err) {
			return fmt.Errorf("delete %s: %w", kubectlName(object), err)
		}
	}
	for _, c := range installed {
		if _, err := c.helm(ctx, h, "uninstall", c.Name); err != nil {
			return err
		}
	}
	return changeTracked(ctx, h, p.As, func(t *tracked) {
		*t = tracked{withoutEntries(t.Created, former.Created...), withoutEntries(t.Pending, former.Created...), withoutEntries(t.Releases, former.Releases...)}
	})
}

// remove deletes an object, unless another client has created it again or applies it too, as Helm and Flux do.
func (p ManifestsPruned) remove(ctx context.Context, h *host.Host, object string) error {
	var o struct {
		Metadata struct {
			ManagedFields []struct{ Manager, Operation, Subresource string }
		}
	}
	if err := getObject(ctx, h, p.As, object, &o); err != nil || holdsData(collection(object)) {
		return err
	}
	own := false
	for _, f := range o.Metadata.ManagedFields {
		if f.Manager == manifestsRecord {
			own = true
		} else if f.Operation == "Apply" && f.Subresource == "" {
			return nil
		}
	}
	if !own && len(o.Metadata.ManagedFields) > 0 { // an object with only a name has no manager
		return nil
	}
	_, err := h.API.Call(ctx, p.As, host.Call{Method: http.MethodDelete, Path: object + "?propagationPolicy=Background"}) // also the pods of a Job
	return err
}
