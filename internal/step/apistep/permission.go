// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Permission adds a rule to a ClusterRole that muster does not own. Server-side apply would replace all rules of the role,
// also those that an administrator or a later version of Kubernetes has added.
type Permission struct {
	As   kube.Credentials
	Role string
	Rule PolicyRule
}

// PolicyRule is a rule of the API rbac.authorization.k8s.io/v1.
type PolicyRule struct {
	APIGroups       []string `json:"apiGroups,omitempty"`
	Resources       []string `json:"resources,omitempty"`
	ResourceNames   []string `json:"resourceNames,omitempty"`
	NonResourceURLs []string `json:"nonResourceURLs,omitempty"`
	Verbs           []string `json:"verbs"`
}

// clusterRole is the part of a ClusterRole that is read, and sent back as a merge patch.
type clusterRole struct {
	Metadata kube.PatchMeta `json:"metadata"`
	Rules    []PolicyRule   `json:"rules"`
}

var _ = step.Declare[Permission]("permission", step.Stays)

func (p Permission) String() string {
	return fmt.Sprintf("role %s may %s %s", p.Role, strings.Join(p.Rule.Verbs, " and "), strings.Join(p.Rule.Resources, " and "))
}

// Touches returns nil: the step changes nothing on the host.
func (p Permission) Touches() []step.Touch { return nil }

// Done reports whether the role has the rule. A role that an administrator has deleted needs none.
func (p Permission) Done(ctx context.Context, h *host.Host) (bool, error) {
	_, done, err := p.read(ctx, h)
	return done, err
}

// Do appends the rule, unless another client has changed the role in the meantime.
func (p Permission) Do(ctx context.Context, h *host.Host) error {
	role, done, err := p.read(ctx, h)
	if done || err != nil {
		return err
	}
	role.Rules = append(role.Rules, p.Rule)
	body, err := json.Marshal(role)
	if err != nil {
		return err
	}
	_, err = h.API.Call(ctx, p.As, kube.Call{Method: http.MethodPatch, Path: p.path(), ContentType: "application/merge-patch+json", Body: body})
	return err
}

func (p Permission) path() string { return kube.ClusterRoles + "/" + p.Role }

func (p Permission) read(ctx context.Context, h *host.Host) (role clusterRole, done bool, err error) {
	err = step.GetObject(ctx, h, p.As, p.path(), &role)
	if kube.IsNotFound(err) {
		return role, true, nil
	}
	return role, slices.ContainsFunc(role.Rules, func(r PolicyRule) bool { return reflect.DeepEqual(r, p.Rule) }), err
}
