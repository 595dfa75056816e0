// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/text/prose"
)

func listVolumes(ctx context.Context, h *host.Host, as kube.Credentials) ([]kube.Volume, error) {
	return kube.List[kube.Volume](kube.Reader(ctx, h.API, as), kube.Volumes)
}

// NoLocalVolumes checks that nodes have no local volumes, which the cluster loses when their hosts leave it.
type NoLocalVolumes struct {
	As    kube.Credentials
	Nodes []string
	// Except are PersistentVolumes that the plan moves or restores.
	Except []string `json:",omitempty"`
}

var _ = step.Declare[NoLocalVolumes]("local-volumes", step.Stays)

func (n NoLocalVolumes) String() string {
	return "check the local volumes of " + strings.Join(n.Nodes, ", ")
}

// Touches returns nil: the step changes nothing on the host.
func (n NoLocalVolumes) Touches() []step.Touch { return nil }

// Done reports whether there are none.
func (n NoLocalVolumes) Done(ctx context.Context, h *host.Host) (bool, error) {
	all, err := kube.PinnedVolumes(kube.Reader(ctx, h.API, n.As), n.Nodes...)
	return err == nil && n.Refusal(all) == nil, err
}

// Do changes nothing: it returns an error with the volumes.
func (n NoLocalVolumes) Do(ctx context.Context, h *host.Host) error {
	all, err := kube.PinnedVolumes(kube.Reader(ctx, h.API, n.As), n.Nodes...)
	return cmp.Or(err, n.Refusal(all))
}

// Refusal returns an error that names those of a cluster's volumes which would be lost, or nil if there are none.
func (n NoLocalVolumes) Refusal(all []kube.PinnedVolume) error {
	lost := slices.DeleteFunc(kube.LocalVolumes(all, n.Nodes), func(v kube.PinnedVolume) bool { return slices.Contains(n.Except, v.Name) })
	if len(lost) == 0 {
		return nil
	}
	var names []string
	for _, v := range lost {
		names = append(names, v.String())
	}
	return fmt.Errorf("the cluster would lose %s: copy the data that you need (see `muster help volumes-guide`), and run the command again with --delete-local-data", prose.ShortList(names))
}

// NoAddonClaims deletes the claims of add-ons whose local volumes were on a node that has left
// the cluster, and waits until they are gone. The add-ons then get new ones.
type NoAddonClaims struct {
	As      kube.Credentials
	Node    string
	Timeout time.Duration // for the pods of the node, which keep a claim until they are deleted
}

var _ = step.Declare[NoAddonClaims]("addon-claims-off", step.Stays)

func (n NoAddonClaims) String() string { return "no claims of add-ons on " + n.Node }

// Touches returns nil: the step changes nothing on the host.
func (n NoAddonClaims) Touches() []step.Touch { return nil }

// Done reports whether there are none.
func (n NoAddonClaims) Done(ctx context.Context, h *host.Host) (bool, error) {
	volumes, err := n.volumes(ctx, h)
	return err == nil && len(volumes) == 0, err
}

// Do deletes them with their PersistentVolumes, which have no data to keep.
func (n NoAddonClaims) Do(ctx context.Context, h *host.Host) error {
	volumes, err := n.volumes(ctx, h)
	var names []string
	for _, v := range volumes {
		names = append(names, v.Claim)
		err = errors.Join(err, step.NoObject{As: n.As, Path: kube.Volumes, Name: v.Name}.Do(ctx, h), step.NoObject{As: n.As, Path: addonClaims, Name: path.Base(v.Claim)}.Do(ctx, h))
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, n.Timeout,
		fmt.Errorf("the claims %s are not deleted after %s: `muster diagnose stuck kube-system` shows why", strings.Join(names, ", "), n.Timeout))
	defer cancel()
	return poll.Until(ctx, func(ctx context.Context) (bool, error) { return n.Done(ctx, h) })
}

// volumes returns those that are bound to such claims.
func (n NoAddonClaims) volumes(ctx context.Context, h *host.Host) ([]kube.PinnedVolume, error) {
	all, err := kube.PinnedVolumes(kube.Reader(ctx, h.API, n.As), n.Node)
	if err != nil {
		return nil, err
	}
	var found []kube.PinnedVolume
	for _, v := range all {
		if !v.LocalTo([]string{n.Node}) || path.Dir(v.Claim) != kube.System {
			continue
		}
		c, err := apistep.GetClaim(ctx, h, n.As, addonClaims+"/"+path.Base(v.Claim))
		if err != nil {
			return nil, err
		}
		if c != nil && c.Metadata.WrittenBy(step.FieldManager) {
			found = append(found, v)
		}
	}
	return found, nil
}

// discardVolume deletes the local-path volume of an object that is a claim, so that its data is not kept after the claim's deletion.
func discardVolume(ctx context.Context, h *host.Host, as kube.Credentials, object string) error {
	if path.Dir(object) != addonClaims {
		return nil
	}
	c, err := apistep.GetClaim(ctx, h, as, object)
	if err != nil || c == nil || c.Spec.StorageClassName != catalogue.LocalPath {
		return err
	}
	all, err := listVolumes(ctx, h, as)
	for _, v := range all {
		if v.Metadata.Name == c.Spec.VolumeName && v.Spec.PersistentVolumeReclaimPolicy == "Delete" {
			return step.NoObject{As: as, Path: kube.Volumes, Name: v.Metadata.Name}.Do(ctx, h)
		}
	}
	return err
}
