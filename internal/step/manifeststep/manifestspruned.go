// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// ManifestsPruned deletes the objects and releases that the inventory has installed and no longer has. Volumes,
// claims, namespaces and definitions of kinds stay, and a release with one of these is refused.
type ManifestsPruned struct {
	As       kube.Credentials
	Objects  []Manifest `json:",omitempty"` // that stay, without YAML
	Releases []string   `json:",omitempty"` // that stay, as namespace/name
	// Claims are those that may be deleted with their owners. The step refuses to delete any other one.
	Claims []DependentClaim `json:",omitempty"`
}

var _ = step.Declare[ManifestsPruned]("manifests-pruned", step.ReasonOther)

func (ManifestsPruned) String() string { return "remove previous manifests and charts" }

// Touches returns nil: the step changes nothing on the host.
func (ManifestsPruned) Touches() []step.Touch { return nil }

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

// Deletes returns those of some claims whose owners the step deletes.
func (p ManifestsPruned) Deletes(all []DependentClaim) []DependentClaim {
	return slices.DeleteFunc(slices.Clone(all), func(d DependentClaim) bool {
		return slices.Contains(p.Releases, d.Release) || slices.ContainsFunc(p.Objects, d.ownedBy)
	})
}

// keepsClaims returns an error if the step would delete a claim that is not in Claims.
func (p ManifestsPruned) keepsClaims(ctx context.Context, h *host.Host) error {
	all, err := DependentClaims(kube.Reader(ctx, h.API, p.As))
	for _, d := range p.Deletes(all) {
		if !slices.Contains(p.Claims, d) {
			return fmt.Errorf("it would delete %s: add that to the inventory again, or run `muster apply` again to confirm the loss", d)
		}
	}
	return err
}

func holdsData(collection string) bool {
	return slices.Contains(withData, collection) || collection == "persistentvolumes"
}

func (p ManifestsPruned) Describe(ctx context.Context, h *host.Host) string {
	var text strings.Builder
	former, _ := p.former(ctx, h) // Done reports the error
	for _, object := range former.Created {
		if holdsData(step.Collection(object)) {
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
	if err == nil {
		err = p.keepsClaims(ctx, h)
	}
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
		if err := p.remove(ctx, h, object); err != nil && !kube.IsNotFound(err) {
			return fmt.Errorf("delete %s: %w", kubectlName(object), err)
		}
	}
	for _, c := range installed {
		if _, err := c.helm(ctx, h, "uninstall", c.Name); err != nil {
			return err
		}
	}
	return changeTracked(ctx, h, p.As, func(t *tracked) {
		t.Created, t.Pending = withoutEntries(t.Created, former.Created...), withoutEntries(t.Pending, former.Created...)
		t.Releases = withoutEntries(t.Releases, former.Releases...)
		for _, object := range former.Created {
			t.trimJob(object, 0)
		}
	})
}

// finalizerTimeout is how long the controller of an object may take to release it.
const finalizerTimeout = 3 * time.Minute

// remove deletes an object, and waits for that: its controller may be the next one.
func (p ManifestsPruned) remove(ctx context.Context, h *host.Host, object string) error {
	var o struct{ Metadata kube.ManagedMeta }
	if err := step.GetObject(ctx, h, p.As, object, &o); err != nil || holdsData(step.Collection(object)) || shared(o.Metadata, manifestsRecord) {
		return err
	}
	if _, err := h.API.Call(ctx, p.As, kube.Call{Method: http.MethodDelete, Path: object + "?propagationPolicy=Background"}); err != nil { // also the pods of a Job
		return err
	}
	deleted := o.Metadata.UID
	return poll.Within(ctx, finalizerTimeout, step.Silently, func(ctx context.Context) (string, error) {
		if err := step.GetObject(ctx, h, p.As, object, &o); err != nil || o.Metadata.UID != deleted {
			return "", err
		}
		return "it is still terminating: see its finalizers, and run `muster apply` again", nil
	})
}

// shared reports whether a client other than the manager applies the object too, or has created it again.
func shared(o kube.ManagedMeta, manager string) bool {
	own := len(o.ManagedFields) == 0 // as an object with only a name has
	for _, f := range o.ManagedFields {
		if f.Manager == manager {
			own = true
		} else if f.Operation == "Apply" && f.Subresource == "" {
			return true
		}
	}
	// These are of clients without server-side apply, such as Argo CD.
	return !own || o.Annotations["kubectl.kubernetes.io/last-applied-configuration"] != "" || o.Annotations["meta.helm.sh/release-name"] != ""
}
