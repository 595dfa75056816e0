// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

var addonClaims = kube.In(kube.Claims, kube.System)

// AddonClaim creates the PersistentVolumeClaim of an add-on, or lets it grow. The claim and the
// Deployment that uses it are in kube-system, and have the name of the add-on. It is no Object,
// because the API server refuses most changes of a claim: Do returns what to do instead.
type AddonClaim struct {
	As    kube.Credentials
	Addon string
	// YAML is the claim as it is created. It is empty if the add-on is to run without one: Do then
	// returns an error if there is one, as the add-on would lose its data.
	YAML string `json:",omitempty"`
	// Class is the StorageClass that YAML names; empty: the default one.
	Class string `json:",omitempty"`
	// AnyClass is set if a claim that exists may have another class.
	AnyClass bool   `json:",omitempty"`
	Size     string `json:",omitempty"` // a quantity, such as 10Gi
}

var _ = step.Declare[AddonClaim]("addon-claim", step.ReasonAddons)

func (a AddonClaim) String() string {
	if a.YAML == "" {
		return "no volume of add-on " + a.Addon
	}
	return "volume of add-on " + a.Addon
}

// Touches returns nil: the step changes nothing on the host.
func (a AddonClaim) Touches() []step.Touch { return nil }

// Path returns the path of the claim in the API.
func (a AddonClaim) Path() string { return addonClaims + "/" + a.Addon }

// Done reports whether the add-on can use the claim as it is.
func (a AddonClaim) Done(ctx context.Context, h *host.Host) (bool, error) {
	have, obstacle, err := a.read(ctx, h)
	if err != nil || obstacle != "" {
		return false, err
	}
	return a.YAML == "" || have != nil && !a.lacksClass(have) && a.growth(have) == 0, nil
}

// Do creates the claim or changes it, if nothing is in the way.
func (a AddonClaim) Do(ctx context.Context, h *host.Host) error {
	have, obstacle, err := a.read(ctx, h)
	switch {
	case obstacle != "":
		return errors.New(obstacle)
	case err != nil || a.YAML == "":
		return err
	case have == nil || a.lacksClass(have):
		return step.Object{As: a.As, Path: addonClaims, Name: a.Addon, YAML: a.YAML}.Do(ctx, h)
	case a.growth(have) == 0:
		return nil
	}
	_, err = h.API.Call(ctx, a.As, kube.Call{
		Method: http.MethodPatch, Path: a.Path(), ContentType: "application/merge-patch+json",
		Body: fmt.Appendf(nil, `{"spec": {"resources": {"requests": {"storage": %q}}}}`, a.Size),
	})
	if err != nil {
		return fmt.Errorf("enlarge the volume to %s: %w: write `size: %s` again, or %s", a.Size, err, &have.Spec.Resources.Requests.Storage, a.startOver())
	}
	return nil
}

// lacksClass reports whether the claim waits for a default StorageClass, and can get the wanted one.
func (a AddonClaim) lacksClass(have *apistep.Claim) bool {
	return a.Class != "" && have.Spec.StorageClassName == "" && have.Spec.VolumeName == ""
}

// growth returns 1 if the claim has to be larger, -1 if smaller, and otherwise 0. A volume of
// local-path is a directory without a limit, and nothing would complete the expansion of its claim.
func (a AddonClaim) growth(have *apistep.Claim) int {
	want, err := resource.ParseQuantity(a.Size)
	if err != nil || have.Spec.StorageClassName == catalogue.LocalPath {
		return 0
	}
	return want.Cmp(have.Spec.Resources.Requests.Storage)
}

func (a AddonClaim) startOver() string {
	return fmt.Sprintf("delete the data with `kubectl delete -n kube-system deployment/%s pvc/%[1]s` and run `muster apply` again", a.Addon)
}

// read returns the claim, nil if there is none, and why the add-on cannot have the wanted one.
func (a AddonClaim) read(ctx context.Context, h *host.Host) (have *apistep.Claim, obstacle string, err error) {
	if have, err = apistep.GetClaim(ctx, h, a.As, a.Path()); err != nil {
		return nil, "", err
	}
	if have == nil {
		obstacle, err = a.noClass(ctx, h, a.Class)
		return nil, obstacle, err
	}
	if obstacle = a.conflict(have); obstacle != "" || a.YAML == "" {
		return have, obstacle, nil
	}
	if have.Spec.VolumeName == "" {
		obstacle, err = a.noClass(ctx, h, cmp.Or(have.Spec.StorageClassName, a.Class))
	} else {
		obstacle, err = a.noNode(ctx, h, have)
	}
	return have, obstacle, err
}

// conflict returns why a claim cannot become the wanted one, or "".
func (a AddonClaim) conflict(have *apistep.Claim) string {
	class, deleted := have.Spec.StorageClassName, have.Metadata.Deleting()
	switch {
	case a.YAML == "" && (deleted || !have.Metadata.WrittenBy(step.FieldManager)):
	case a.YAML == "":
		return fmt.Sprintf("the add-on would no longer use its data in the claim kube-system/%s: write `storageClass: %s` into its options, or %s",
			a.Addon, cmp.Or(class, catalogue.LocalPath), a.startOver())
	case deleted:
		return fmt.Sprintf("the claim kube-system/%s is being deleted, and waits for its pod to end: %s", a.Addon, a.startOver())
	case a.lacksClass(have):
	case !a.AnyClass && class != a.Class:
		return fmt.Sprintf("the volume cannot change its StorageClass from %q to %q: write the previous one again, or %s", class, a.Class, a.startOver())
	case a.growth(have) < 0:
		return fmt.Sprintf("the volume cannot shrink to %s: write `size: %s`, or %s", a.Size, &have.Spec.Resources.Requests.Storage, a.startOver())
	}
	return ""
}

// noClass returns why a claim of a class would get no volume, or "". A volume that an
// administrator has created needs no StorageClass object.
func (a AddonClaim) noClass(ctx context.Context, h *host.Host, class string) (string, error) {
	if a.YAML == "" {
		return "", nil
	}
	classes, err := kube.List[kube.Any](kube.Reader(ctx, h.API, a.As), kube.StorageClasses)
	if err != nil {
		return "", err
	}
	for _, c := range classes {
		marks := c.Metadata.Annotations // pkg/volume/util/storageclass.go of Kubernetes
		isDefault := marks["storageclass.kubernetes.io/is-default-class"] == "true" || marks["storageclass.beta.kubernetes.io/is-default-class"] == "true"
		if c.Metadata.Name == class || class == "" && isDefault {
			return "", nil
		}
	}
	volumes, err := listVolumes(ctx, h, a.As)
	if err != nil || slices.ContainsFunc(volumes, func(v kube.Volume) bool { return v.Spec.StorageClassName == class && v.Status.Phase != "Bound" }) {
		return "", err
	}
	lacks := "no default StorageClass"
	if class != "" {
		lacks = "no StorageClass " + class
	}
	return fmt.Sprintf("the add-on needs a volume, and the cluster has %s: run `muster addons enable local-path`, "+
		"or name one of `kubectl get storageclasses` in the option storageClass", lacks), nil
}

// noNode returns why the volume of a claim is lost, or "".
func (a AddonClaim) noNode(ctx context.Context, h *host.Host, have *apistep.Claim) (string, error) {
	node := have.Node()
	if node == "" {
		return "", nil
	}
	_, err := apistep.GetNode(ctx, h, a.As, node)
	if !kube.IsNotFound(err) {
		return "", err
	}
	return fmt.Sprintf("the volume is on %s, which is not in the cluster: %s", node, a.startOver()), nil
}
