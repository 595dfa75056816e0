// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	musterEtcd = "/opt/muster/bin/muster-etcd"
	appService = "app.service"
)

// addMembers installs a muster-etcd that has these members. The last one leads.
func addMembers(w world, names ...string) {
	w.Write(musterEtcd, 0o755, "")
	leader := names[len(names)-1]
	w.Exec.Programs[musterEtcd] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		var answer any
		var refused error
		switch args := argv[3:]; args[0] { // after --config PATH
		case "members":
			var list etcd.MemberList
			for _, name := range names {
				list.Members = append(list.Members, etcd.Member{Name: name, Healthy: true, Leader: name == leader})
			}
			answer = list
		case "what-if":
			if args[1] == "recover" {
				answer = etcd.Recovery{Alone: len(names) == 1}
				break
			}
			if !slices.Contains(names, args[2]) {
				return "", steptest.ExitError(1) // it is no member
			}
			whatIf := etcd.WhatIf{Allowed: len(names) > 1}
			if !whatIf.Allowed {
				whatIf.Reason, refused = "it is the only voting member", steptest.ExitError(4)
			}
			answer = whatIf
		case "remove":
			names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == args[1] })
		case "recover":
			names = names[:1]
		case "move-leader":
			leader = names[0]
		}
		text, err := json.Marshal(answer)
		if err != nil {
			return "", err
		}
		return string(text), refused
	}
}

func startApp(w world) {
	w.Write("/etc/systemd/system/"+appService, 0o644, "[Service]\n")
	if err := w.Units.Restart(w.T.Context(), appService); err != nil {
		w.T.Fatal(err)
	}
}

func memberSamples() []sample {
	silence := func(w world) { w.Exec.Fail = errSilent }
	return []sample{
		{
			kind: "member-absent",
			make: func(w world) step.Step {
				addMembers(w, "cp-1", "cp-2")
				return etcdstep.MemberAbsent{Member: "cp-2"}
			},
			corrupt: map[string]func(world){"joined again": func(w world) { addMembers(w, "cp-1", "cp-2") }},
			silence: silence,
		},
		{
			kind: "member-alone",
			make: func(w world) step.Step {
				addMembers(w, "cp-1", "cp-2")
				return etcdstep.MemberAlone{}
			},
			corrupt: map[string]func(world){"joined again": func(w world) { addMembers(w, "cp-1", "cp-2") }},
			silence: silence,
		},
		{
			kind: "not-leader",
			make: func(w world) step.Step {
				addMembers(w, "cp-1", "cp-2")
				return etcdstep.NotLeader{Member: "cp-2"}
			},
			corrupt: map[string]func(world){"elected": func(w world) { addMembers(w, "cp-1", "cp-2") }},
			silence: silence,
		},
		{
			kind: "stopped",
			make: func(w world) step.Step {
				startApp(w)
				return hoststep.Stopped{Unit: appService}
			},
			corrupt: map[string]func(world){"started": startApp},
			silence: func(w world) { w.Units.Fail = errSilent },
		},
	}
}

// A member that the quorum needs stays, and the reason is that of etcd.
func TestMemberThatTheQuorumNeeds(t *testing.T) {
	w := steptest.New(t)
	addMembers(w, "cp-1")
	for _, s := range []step.Step{etcdstep.MemberAbsent{Member: "cp-1", WhatIf: true}, etcdstep.MemberAbsent{Member: "cp-1"}} {
		done(t, w, s, false)
		if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "the only voting member") {
			t.Errorf("%s: got %v", s, err)
		}
		done(t, w, s, false)
	}
	done(t, w, etcdstep.MemberAbsent{Member: "cp-2", WhatIf: true}, true) // it left before
	done(t, w, etcdstep.NotLeader{Member: "cp-1"}, true)                  // nobody else could lead
}

// A member is not recovered while another one answers.
func TestMemberThatNeedsNoRecovery(t *testing.T) {
	w := steptest.New(t)
	w.Write(musterEtcd, 0o755, "")
	w.Exec.Programs[musterEtcd] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if argv[3] != "what-if" {
			t.Errorf("ran %q", argv)
		}
		return `{"reason": "cp-2 answers"}`, steptest.ExitError(etcd.ExitRefused)
	}
	for _, s := range []step.Step{etcdstep.MemberAlone{WhatIf: true}, etcdstep.MemberAlone{}} {
		done(t, w, s, false)
		if err := s.Do(t.Context(), w.Host); err == nil || err.Error() != "cp-2 answers" {
			t.Errorf("%s: got %v", s, err)
		}
	}
	addMembers(w, "cp-1", "cp-2") // of which cp-2 does not answer
	done(t, w, etcdstep.MemberAlone{WhatIf: true}, true)
}

// A file that may not be replaced is written only where there is none.
func TestFileThatIsKept(t *testing.T) {
	w := steptest.New(t)
	f := step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "new", Keep: true}
	done(t, w, f, false)
	apply(t, w, f)
	w.Write(f.Path, 0o600, "theirs")
	done(t, w, f, true)
}
