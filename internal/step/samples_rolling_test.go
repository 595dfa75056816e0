// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	rollingResult = "/var/lib/muster/rolling/result"
	rollingMark   = "/var/lib/muster/rolling/reboot"
	boots         = "/run/boots" // where a fake has the boot ID, as tests of Touches skip /run
)

// addServiceManager has systemd-run run its program at once.
func addServiceManager(w world) {
	w.Exec.Programs["systemd-run"] = func(ctx context.Context, _ io.Reader, argv []string) (string, error) {
		out, err := exec.CommandContext(ctx, argv[len(argv)-2], argv[len(argv)-1]).CombinedOutput()
		return string(out), err
	}
}

// addBoot makes a host that can be rebooted.
func addBoot(w world) {
	relink(w, "/proc/sys/kernel/random/boot_id", "../../../../run/boots")
	w.Write(boots, 0o444, "1\n")
	w.Exec.Programs["systemctl"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
}

func boot(w world) { w.Write(boots, 0o444, w.Read(boots)+"1\n") }

// addLogind has logind report whether it prepares a shutdown.
func addLogind(w world, answer string) {
	w.Exec.Programs["busctl"] = func(context.Context, io.Reader, []string) (string, error) { return answer, nil }
}

// addMembersState installs a muster-etcd with three members, of which some do not work.
func addMembersState(w world, down ...string) {
	w.Write(musterEtcd, 0o755, "")
	w.Exec.Programs[musterEtcd] = func(context.Context, io.Reader, []string) (string, error) {
		var list etcd.MemberList
		for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
			list.Members = append(list.Members, etcd.Member{ID: name, Name: name, Healthy: !strings.Contains(strings.Join(down, " "), name)})
		}
		text, err := json.Marshal(list)
		return string(text), err
	}
}

// rollingSamples are the steps of a rollout.
func rollingSamples() []sample {
	return []sample{
		{
			kind: "command",
			make: func(w world) step.Step {
				addServiceManager(w)
				return hoststep.Command{Argv: []string{"echo", "it's", "$HOME\n"}, Run: "1"}
			},
			corrupt: map[string]func(world){
				"another run": func(w world) { w.Write(rollingResult, 0o600, "2 0\n") },
				"failed":      func(w world) { w.Write(rollingResult, 0o600, "1 7\n") },
				"result gone": func(w world) { w.Remove(rollingResult) },
			},
			silence: loop(rollingResult),
		},
		{
			kind:    "reboot",
			make:    func(w world) step.Step { addBoot(w); return hoststep.Reboot{Run: "1"} },
			follows: boot,
			corrupt: map[string]func(world){
				"another run":  func(w world) { w.Write(rollingMark, 0o600, "2 1") },
				"not shut off": func(w world) { w.Write(rollingMark, 0o600, "1 "+strings.TrimSpace(w.Read(boots))) },
			},
			silence: loop(boots),
		},
		{
			kind: "running",
			make: func(w world) step.Step {
				addLogind(w, "b false\n")
				w.Write("/etc/systemd/system/kubelet.service", 0o644, "")
				return hoststep.Running{Units: []string{"kubelet.service"}, Timeout: time.Minute}
			},
			fulfil: func(w world) {
				addLogind(w, "b false\n")
				must(w, w.Units.Restart(context.Background(), "kubelet.service"))
			},
			corrupt: map[string]func(world){
				"a unit has ended":    func(w world) { w.Units.Stop("kubelet.service") },
				"the host shuts down": func(w world) { addLogind(w, "b true\n") },
			},
			silence: func(w world) { w.Units.Fail = errSilent },
		},
		{
			kind: "quorum-without",
			make: func(w world) step.Step {
				addMembersState(w, "cp-2")
				return etcdstep.QuorumWithout{Member: "cp-1", Timeout: time.Minute}
			},
			fulfil:  func(w world) { addMembersState(w) },
			corrupt: map[string]func(world){"another one is down": func(w world) { addMembersState(w, "cp-3") }},
			silence: func(w world) { w.Exec.Fail = errSilent },
		},
	}
}

// The program gets its arguments as they are, its output is reported, and its exit code counts.
func TestCommand(t *testing.T) {
	for _, c := range []struct {
		argv      []string
		want, err string
	}{
		{argv: []string{"printf", "%s\n", "it's", "$HOME", "a b"}, want: "it's\n$HOME\na b\n"},
		{argv: []string{"sh", "-c", "echo out; echo err >&2; printf half; exit 7"}, want: "out\nerr\nhalf", err: "exit code 7"},
		{argv: []string{"exit", "3"}, err: "exit code 3"},
		{argv: []string{"cat"}},
	} {
		w := steptest.New(t)
		addServiceManager(w)
		var got strings.Builder
		s := hoststep.Command{Argv: c.argv, Run: "1"}
		err := s.DoReporting(t.Context(), w.Host, func(text string) { got.WriteString(text) })
		if got.String() != c.want || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%q: got %q, %v", c.argv, got.String(), err)
		}
		if lines := s.Explain(t.Context(), w.Host); strings.Join(lines, "\n") != strings.TrimSpace(c.want) {
			t.Errorf("%q: explained by %q", c.argv, lines)
		}
		done(t, w, s, c.err == "")
	}
}

// A command that was stopped has no exit code, and one that still runs is not started twice.
func TestCommandWithoutResult(t *testing.T) {
	w := steptest.New(t)
	w.Exec.Programs["systemd-run"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
	s := hoststep.Command{Argv: []string{"true"}, Run: "1"}
	if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "without an exit code") {
		t.Errorf("got %v", err)
	}
	w.Write("/etc/systemd/system/muster-rolling.service", 0o644, "")
	must(w, w.Units.Restart(t.Context(), "muster-rolling.service"))
	if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "an earlier run has not ended") {
		t.Errorf("got %v", err)
	}
}

// Where nothing would report a required reboot, the host is rebooted.
func TestRebootIfRequired(t *testing.T) {
	const required, debian, redHat = "/run/reboot-required", "/etc/kernel/postinst.d/unattended-upgrades", "/usr/bin/needs-restarting"
	for name, c := range map[string]struct {
		files  []string
		exit   int
		reboot bool
	}{
		"unknown":                 {reboot: true},
		"Debian, required":        {files: []string{debian, required}, reboot: true},
		"Debian, not required":    {files: []string{debian}},
		"Debian without notifier": {files: []string{required}, reboot: true},
		"Ubuntu, not required":    {files: []string{"/usr/share/update-notifier/notify-reboot-required"}},
		"Red Hat, required":       {files: []string{redHat}, exit: 1, reboot: true},
		"Red Hat, not required":   {files: []string{redHat}},
	} {
		w := steptest.New(t)
		addBoot(w)
		for _, f := range c.files {
			w.Write(f, 0o755, "")
		}
		w.Exec.Programs[redHat] = func(context.Context, io.Reader, []string) (string, error) {
			if c.exit > 0 {
				return "", steptest.ExitError(c.exit)
			}
			return "", nil
		}
		if got, err := (hoststep.Reboot{Run: "1", IfRequired: true}).Done(t.Context(), w.Host); got == c.reboot || err != nil {
			t.Errorf("%s: done %t, %v", name, got, err)
		}
	}
}

// A node may be Ready from before its machine was rebooted.
func TestNodeReadyInThisBoot(t *testing.T) {
	w := steptest.New(t)
	addBoot(w)
	w.Write(kubeletCert, 0o600, "")
	s := apistep.NodeReady{As: kube.Credentials{Cert: kubeletCert}, Node: "w-1", Condition: "Ready", ThisBoot: true, Timeout: time.Minute}
	for id, want := range map[string]bool{"0": false, "1": true} {
		w.API.Put(nodePath, fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","status":"True"}],"nodeInfo":{"bootID":%q}}}`, id))
		if got, err := s.Done(t.Context(), w.Host); got != want || (err == nil) != want {
			t.Errorf("boot %s: %t, %v", id, got, err)
		}
	}
}
