// SPDX-License-Identifier: Apache-2.0

package etcdstep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// MemberAbsent removes a member from etcd. It runs on the host of another member, while
// the removed one is still running: of two members, one alone has no quorum to remove
// the other.
type MemberAbsent struct {
	Member string
	// WhatIf only checks whether the member can be removed; Do returns the reason if not.
	// Such a step precedes others that must not run if the removal would be refused.
	WhatIf bool `json:",omitempty"`
}

var _ = step.Declare[MemberAbsent]("member-absent", step.ReasonMembers)

func (m MemberAbsent) String() string {
	if m.WhatIf {
		return fmt.Sprintf("etcd keeps its quorum without %s", m.Member)
	}
	return fmt.Sprintf("no etcd member %s", m.Member)
}

// Touches returns nil: the step changes nothing on the host.
func (m MemberAbsent) Touches() []step.Touch { return nil }

// Done reports whether there is no such member or, with WhatIf, whether it can be removed.
func (m MemberAbsent) Done(ctx context.Context, h *host.Host) (bool, error) {
	present, err := m.present(ctx, h)
	if err != nil || !present || !m.WhatIf {
		return err == nil && !present, err
	}
	answer, err := m.whatIf(ctx, h)
	return err == nil && answer.Allowed, err
}

// Do removes the member. If it is the leader, another member becomes the leader before.
func (m MemberAbsent) Do(ctx context.Context, h *host.Host) error {
	if present, err := m.present(ctx, h); !present || err != nil {
		return err
	}
	answer, err := m.whatIf(ctx, h)
	if err != nil {
		return err
	}
	if !answer.Allowed {
		return errors.New(answer.Reason)
	}
	if m.WhatIf {
		return nil
	}
	_, err = h.Exec.Run(ctx, nil, MemberCommand("remove", m.Member)...)
	return err
}

func (m MemberAbsent) present(ctx context.Context, h *host.Host) (bool, error) {
	members, err := members(ctx, h)
	return slices.ContainsFunc(members, func(one etcd.Member) bool { return one.Name == m.Member }), err
}

func (m MemberAbsent) whatIf(ctx context.Context, h *host.Host) (etcd.WhatIf, error) {
	return whatIf[etcd.WhatIf](ctx, h, "remove", m.Member)
}

// whatIf returns the report of a `muster-etcd what-if`, also of a change that it refuses.
func whatIf[T any](ctx context.Context, h *host.Host, change ...string) (T, error) {
	var answer T
	out, err := h.Exec.Run(ctx, nil, append(MemberCommand("what-if"), append(change, "-o", "json")...)...)
	if err != nil && step.ExitCode(err) != etcd.ExitRefused {
		return answer, err
	}
	err = json.Unmarshal(out, &answer)
	return answer, err
}

// MemberAlone makes the host's member of etcd, which must not run, a cluster of its own
// with all its data, after the other members were lost for good.
type MemberAlone struct {
	// WhatIf changes nothing: Do returns why that is not possible. It comes before the
	// member is stopped.
	WhatIf bool `json:",omitempty"`
}

var _ = step.Declare[MemberAlone]("member-alone", step.ReasonMembers)

func (m MemberAlone) String() string {
	if m.WhatIf {
		return "no other member of etcd answers"
	}
	return "etcd member without the others"
}

// Touches nothing but the member's data, which belong to the cluster.
func (m MemberAlone) Touches() []step.Touch { return nil }

// Done holds for the only member of a cluster, or with WhatIf when it can become that.
func (m MemberAlone) Done(ctx context.Context, h *host.Host) (bool, error) {
	answer, err := whatIf[etcd.Recovery](ctx, h, "recover")
	return err == nil && (answer.Alone || m.WhatIf && answer.Reason == ""), err
}

// Do removes the other members from the data. muster-etcd keeps a copy of these.
func (m MemberAlone) Do(ctx context.Context, h *host.Host) error {
	answer, err := whatIf[etcd.Recovery](ctx, h, "recover")
	if err != nil {
		return err
	}
	if answer.Reason != "" {
		return errors.New(answer.Reason)
	}
	if m.WhatIf {
		return nil
	}
	_, err = h.Exec.Run(ctx, nil, MemberCommand("recover")...)
	return err
}

// NotLeader moves the leadership of etcd from this host's member to another one, so
// that clients need not wait for an election when this member stops.
type NotLeader struct{ Member string }

var _ = step.Declare[NotLeader]("not-leader", step.Stays)

func (l NotLeader) String() string {
	return fmt.Sprintf("%s is not the leader of etcd", l.Member)
}

// Touches returns nil: the step changes nothing on the host.
func (l NotLeader) Touches() []step.Touch { return nil }

// Done reports whether this member is not the leader, or no other one can be.
func (l NotLeader) Done(ctx context.Context, h *host.Host) (bool, error) {
	members, err := members(ctx, h)
	if err != nil {
		return false, err
	}
	leads, others := false, false
	for _, m := range members {
		leads = leads || m.Leader && m.Name == l.Member
		others = others || m.Healthy && !m.Learner && m.Name != l.Member
	}
	return !leads || !others, nil
}

// Do makes another member the leader.
func (l NotLeader) Do(ctx context.Context, h *host.Host) error {
	_, err := h.Exec.Run(ctx, nil, MemberCommand("move-leader")...)
	return err
}

func members(ctx context.Context, h *host.Host) ([]etcd.Member, error) {
	out, err := h.Exec.Run(ctx, nil, MemberCommand("members", "-o", "json")...)
	if err != nil {
		return nil, err
	}
	var list etcd.MemberList
	err = json.Unmarshal(out, &list)
	return list.Members, err
}

// MemberCommand returns the command line of muster-etcd with some arguments.
func MemberCommand(args ...string) []string {
	return append([]string{templates.BinDir + "/muster-etcd", "--config", templates.EtcdConfigPath}, args...)
}
