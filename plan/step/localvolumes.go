// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/addons/catalogue"
	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
)

func listVolumes(ctx context.Context, h *host.Host, as host.Credentials) ([]kube.Volume, error) {
	return kube.List[kube.Volume](host.Reader(ctx, h.API, as), kube.Volumes)
}

// NoLocalVolumes checks that nodes have no volumes of local-path, whose data are lost when their
// hosts leave the cluster. Volumes whose claims are being deleted do not count.
type NoLocalVolumes struct {
	As    host.Credentials
	Nodes []string
}

var _ = declare[NoLocalVolumes]("local-volumes", stays)

func (n NoLocalVolumes) String() string {
	return "no volumes of local-path on " + strings.Join(n.Nodes, ", ")
}

// Touches returns nil: the step changes nothing on the host.
func (n NoLocalVolumes) Touches() []Touch { return nil }

// Done reports whether there are none.
func (n NoLocalVolumes) Done(ctx context.Context, h *host.Host) (bool, error) {
	found, err := n.withData(ctx, h)
	return err == nil && len(found) == 0, err
}

// Do changes nothing: it returns an error with the volumes.
func (n NoLocalVolumes) Do(ctx context.Context, h *host.Host) error {
	found, err := n.withData(ctx, h)
	if err != nil || len(found) == 0 {
		return err
	}
	return fmt.Errorf("local-path volumes would be lost: %s: save what is needed, delete the claims "+
		"(`kubectl delete pvc --wait=false -n NAMESPACE NAME`) and run the command again; `muster apply` then creates those of add-ons again. "+
		"--delete-local-data continues without the data and keeps your own claims, whose pods do not start until you delete them", strings.Join(found, ", "))
}

// withData describes the volumes of the nodes whose data are still wanted.
func (n NoLocalVolumes) withData(ctx context.Context, h *host.Host) ([]string, error) {
	all, err := listVolumes(ctx, h, n.As)
	if err != nil {
		return nil, err
	}
	var found []string
	for _, v := range all {
		node := v.Metadata.Annotations[catalogue.VolumeNode]
		if !slices.Contains(n.Nodes, node) {
			continue
		}
		ref := v.Spec.ClaimRef
		if v.Spec.PersistentVolumeReclaimPolicy != "Delete" {
			found = append(found, fmt.Sprintf("PersistentVolume %s on %s (retained: delete it, too)", v.Metadata.Name, node))
			continue
		}
		c, err := getClaim(ctx, h, n.As, kube.Object(kube.Claims, ref.Namespace, ref.Name))
		if err != nil {
			return nil, err
		}
		if c != nil && c.Metadata.DeletionTimestamp == "" && c.Spec.VolumeName == v.Metadata.Name {
			found = append(found, fmt.Sprintf("claim %s/%s on %s", ref.Namespace, ref.Name, node))
		}
	}
	return found, nil
}

// NoAddonClaims deletes the claims of add-ons whose volumes of local-path were on a node that has left
// the cluster, and waits until they are gone. The add-ons then get new ones.
type NoAddonClaims struct {
	As      host.Credentials
	Node    string
	Timeout time.Duration // for the pods of the node, which keep a claim until they are deleted
}

var _ = declare[NoAddonClaims]("addon-claims-off", stays)

func (n NoAddonClaims) String() string { return "no claims of add-ons on " + n.Node }

// Touches returns nil: the step changes nothing on the host.
func (n NoAddonClaims) Touches() []Touch { return nil }

// Done reports whether there are none.
func (n NoAddonClaims) Done(ctx context.Context, h *host.Host) (bool, error) {
	names, err := n.claims(ctx, h)
	return err == nil && len(names) == 0, err
}

// Do deletes them.
func (n NoAddonClaims) Do(ctx context.Context, h *host.Host) error {
	names, err := n.claims(ctx, h)
	for _, name := range names {
		err = errors.Join(err, NoObject{As: n.As, Path: addonClaims, Name: name}.Do(ctx, h))
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, n.Timeout,
		fmt.Errorf("the claims %s are not deleted after %s: `muster diagnose stuck kube-system` shows why", strings.Join(names, ", "), n.Timeout))
	defer cancel()
	return poll.Until(ctx, func(ctx context.Context) (bool, error) { return n.Done(ctx, h) })
}

// claims returns their names.
func (n NoAddonClaims) claims(ctx context.Context, h *host.Host) ([]string, error) {
	all, err := listVolumes(ctx, h, n.As)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, v := range all {
		ref := v.Spec.ClaimRef
		if v.Metadata.Annotations[catalogue.VolumeNode] != n.Node || ref.Namespace != "kube-system" {
			continue
		}
		c, err := getClaim(ctx, h, n.As, addonClaims+"/"+ref.Name)
		if err != nil {
			return nil, err
		}
		if c != nil && c.Metadata.hasMuster() && c.Spec.VolumeName == v.Metadata.Name {
			names = append(names, ref.Name)
		}
	}
	return names, nil
}
