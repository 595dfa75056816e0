// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/network/firewall"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	ufwRules     = "/etc/ufw/user.rules"
	sshTuple     = "### tuple ### allow tcp 22 0.0.0.0/0 any 0.0.0.0/0 in\n"
	inputPolicy  = "/etc/firewalld/policies/muster-input.xml"
	fileContexts = "/etc/selinux/targeted/contexts/files/file_contexts"
)

// withUFW enables a ufw that accepts SSH. As the real one, it replaces a rule for the same packets.
func withUFW(w world) {
	w.Write("/usr/sbin/ufw", 0o755, "")
	w.Write("/etc/ufw/ufw.conf", 0o644, "ENABLED=yes\n")
	w.Write(ufwRules, 0o640, sshTuple)
	w.Exec.Programs["ufw"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if argv[1] == "reload" {
			return "", nil
		}
		after := func(word, otherwise string) string {
			if i := slices.Index(argv, word); i >= 0 {
				return argv[i+1]
			}
			return otherwise
		}
		action := map[bool]string{true: "route:allow", false: "allow"}[argv[1] == "route"]
		match := fmt.Sprintf(" %s %s %s any %s in", after("proto", "any"), after("port", "any"), after("to", ""), after("from", ""))
		lines := slices.DeleteFunc(slices.Collect(strings.Lines(w.Read(ufwRules))), func(line string) bool {
			return strings.Contains(line, match) && strings.Contains(line, "route:") == (argv[1] == "route")
		})
		if !slices.Contains(argv, "delete") {
			lines = append(lines, "### tuple ### "+action+match+" comment="+hex.EncodeToString([]byte(after("comment", "")))+"\n")
		}
		w.Write(ufwRules, 0o640, strings.Join(lines, ""))
		return "", nil
	}
}

func withFirewalld(t *testing.T, w world) (reloads *int) {
	w.Write("/usr/sbin/firewalld", 0o755, "")
	w.Write("/etc/systemd/system/firewalld.service", 0o644, "")
	if err := w.Units.Restart(t.Context(), "firewalld.service"); err != nil {
		t.Fatal(err)
	}
	reloads = new(int)
	w.Exec.Programs["firewall-cmd"] = func(context.Context, io.Reader, []string) (string, error) { *reloads++; return "", nil }
	return reloads
}

// kubeletFrom returns a step that opens the API for all, and the kubelet for some hosts.
func kubeletFrom(hosts ...string) step.Firewall {
	pods := netip.MustParsePrefix("10.244.0.0/16")
	f := step.Firewall{Own: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Rules: firewall.Rules{
		Input:   []firewall.Accept{{Network: "tcp", Ports: "6443", For: "API"}},
		Forward: []firewall.Accept{{To: pods, For: "to pods"}},
	}}
	for _, h := range hosts {
		f.Input = append(f.Input, firewall.Accept{From: []netip.Prefix{netip.MustParsePrefix(h + "/32")}, Network: "tcp", Ports: "10250", For: "kubelet"})
	}
	return f
}

func protectionSamples() []sample {
	const programs = "/opt/muster/releases/etcd/1/bin"
	return []sample{
		{
			kind: "firewall", make: func(w world) step.Step { w.Write("/etc/muster/cluster", 0o644, ""); return kubeletFrom("10.0.0.2") },
			corrupt: map[string]func(world){"ufw was enabled": withUFW, "record": func(w world) { w.Remove(step.FirewallPath) }},
			silence: loop(step.FirewallPath),
		},
		{
			kind: "policy-module",
			make: func(w world) step.Step {
				w.Write(fileContexts, 0o644, "")
				w.Exec.Programs["semodule"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
				return installedModule(w)
			},
			corrupt: map[string]func(world){"source": func(w world) { w.Remove(step.PolicyModulePath) }},
			silence: loop(fileContexts),
		},
		{
			kind: "labels",
			make: func(w world) step.Step {
				w.Write("/run/mislabelled", 0o644, "")
				w.Exec.Programs["restorecon"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
					if !slices.Contains(argv, "-n") {
						w.Remove("/run/mislabelled")
					}
					return map[bool]string{true: "Would relabel /opt/muster from a to b\n"}[w.Exists("/run/mislabelled")], nil
				}
				return step.Labels{Dirs: []string{"/opt/muster"}}
			},
			corrupt: map[string]func(world){"label": func(w world) { w.Write("/run/mislabelled", 0o644, "") }},
			silence: func(w world) { w.Exec.Fail = errSilent },
		},
		{
			kind: "searchable",
			make: func(w world) step.Step {
				// Below /run, where TestTouchesNamesWhatChanges does not look: a reset removes the real one.
				w.Write("/run"+programs+"/etcd", 0o755, "")
				w.Chmod("/run"+programs, 0o700)
				return hoststep.Searchable{Dir: "/run/opt/muster"}
			},
			corrupt: map[string]func(world){"umask 027": func(w world) { w.Chmod("/run/opt/muster", 0o750) }},
			silence: loop("/run/opt/muster"),
		},
	}
}

// installedModule returns the step on a host whose policy has the module, but not its source.
func installedModule(w world) step.Step {
	w.Write(fileContexts, 0o644, "/opt/muster/releases/[^/]+/[^/]+/bin/(containerd[^/]*|runc)\t--\tsystem_u:object_r:container_runtime_exec_t:s0\n")
	return step.PolicyModule{}
}

func converge(t *testing.T, w world, s step.Step) {
	t.Helper()
	done(t, w, s, false)
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	done(t, w, s, true)
}

func TestUFWAcceptsTranslatedConnectionsUntilAReset(t *testing.T) {
	const name, own = "/etc/ufw/after.rules", "*filter\n:ufw-after-forward - [0:0]\nCOMMIT\n"
	w := steptest.New(t)
	withUFW(w)
	w.Write(name, 0o640, own)
	f := kubeletFrom()
	converge(t, w, f)
	f.Forward[0].Translated = true
	converge(t, w, f)
	calls := w.Exec.Calls()
	if last := calls[len(calls)-2:]; last[0] != "ufw reload" || !strings.HasPrefix(last[1], "ufw route delete") {
		t.Errorf("the last calls are %q", last)
	}
	if got := w.Read(name); !strings.HasPrefix(got, own) || !strings.Contains(got, "-d 10.244.0.0/16 -m conntrack --ctstate DNAT -j ACCEPT") {
		t.Errorf("%s has\n%s", name, got)
	}
	if err := step.CloseFirewalls(t.Context(), w.Host); err != nil || w.Read(name) != own {
		t.Errorf("after a reset: %v\n%s", err, w.Read(name))
	}
}

func TestRulesOfAnAdministratorStay(t *testing.T) {
	w := steptest.New(t)
	withUFW(w)
	own := sshTuple + "### tuple ### allow tcp 6443 0.0.0.0/0 any 0.0.0.0/0 in\n### tuple ### deny tcp 10250 0.0.0.0/0 any 10.0.0.3 in\n"
	w.Write(ufwRules, 0o640, own)
	converge(t, w, kubeletFrom("10.0.0.2", "10.0.0.3"))
	if got := w.Read(ufwRules); !strings.HasPrefix(got, own) || strings.Count(got, "comment=") != 2 {
		t.Errorf("rules:\n%s", got)
	}
	w.Write("/etc/ufw/ufw.conf", 0o644, "ENABLED=no\n")
	if err := step.CloseFirewalls(t.Context(), w.Host); err != nil || w.Read(ufwRules) != own {
		t.Errorf("after a reset: %v\n%s", err, w.Read(ufwRules))
	}
}

func TestRulesFollowTheHosts(t *testing.T) {
	w := steptest.New(t)
	withUFW(w)
	reloads := withFirewalld(t, w)
	has := func(want ...string) {
		t.Helper()
		for _, address := range []string{"10.0.0.2", "10.0.0.3"} {
			for _, file := range []string{ufwRules, inputPolicy} {
				if strings.Contains(w.Read(file), address) != slices.Contains(want, address) {
					t.Errorf("want %v in %s:\n%s", want, file, w.Read(file))
				}
			}
		}
	}
	converge(t, w, kubeletFrom("10.0.0.2"))
	has("10.0.0.2")
	unlisted := kubeletFrom("10.0.0.3")
	unlisted.Keep = true
	converge(t, w, unlisted)
	has("10.0.0.2", "10.0.0.3")
	inverses, reason := step.Invert(t.Context(), w.Host, kubeletFrom("10.0.0.3"))
	if reason != "" || len(inverses) != 1 {
		t.Fatalf("undo: %v, %s", inverses, reason)
	}
	converge(t, w, kubeletFrom("10.0.0.3"))
	has("10.0.0.3")
	converge(t, w, inverses[0].Back[0])
	has("10.0.0.2", "10.0.0.3")
	if err := step.CloseFirewalls(t.Context(), w.Host); err != nil || w.Exists(inputPolicy) || w.Read(ufwRules) != sshTuple || *reloads != 5 {
		t.Errorf("after a reset: %v, %d reloads\n%s", err, *reloads, w.Read(ufwRules))
	}
}

func TestPodsHaveAZoneUntilTheReset(t *testing.T) {
	w := steptest.New(t)
	withFirewalld(t, w)
	f := kubeletFrom()
	f.Forward = append(f.Forward, firewall.Accept{From: []netip.Prefix{f.Forward[0].To}, For: "from pods"})
	if converge(t, w, f); !w.Exists(firewall.ZonePath) {
		t.Error("firewalld has no zone for the pods")
	}
	if err := step.CloseFirewalls(t.Context(), w.Host); err != nil || w.Exists(firewall.ZonePath) {
		t.Errorf("the zone is left after a reset: %v", err)
	}
}

func TestInterruptedReloadIsRepeated(t *testing.T) {
	w := steptest.New(t)
	reloads := withFirewalld(t, w)
	w.Exec.Fail = errSilent
	if err := kubeletFrom().Do(t.Context(), w.Host); err == nil {
		t.Fatal("no error")
	}
	w.Exec.Fail = nil
	if converge(t, w, kubeletFrom()); *reloads != 1 {
		t.Errorf("%d reloads", *reloads)
	}
}

func TestPolicyModuleIsInstalledAgain(t *testing.T) {
	w := steptest.New(t)
	w.Exec.Programs["semodule"] = func(context.Context, io.Reader, []string) (string, error) { installedModule(w); return "", nil }
	converge(t, w, step.PolicyModule{})
	w.Write(fileContexts, 0o644, "")
	converge(t, w, step.PolicyModule{})
}

func TestNewFilesAndTheirParentsGetLabels(t *testing.T) {
	w := steptest.New(t)
	w.Write("/opt/other", 0o644, "")
	w.Exec.Programs["restorecon"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
	for i, want := range [][]string{nil, {"restorecon -i -- /opt/1/bin /opt/1 /opt/1/bin/a"}} {
		s := step.File{Path: fmt.Sprintf("/opt/%d/bin/a", i), Mode: 0o755}
		relabel := step.Relabel(w.Host, s)
		converge(t, w, s)
		if err := relabel(t.Context()); err != nil || !slices.Equal(w.Exec.Calls(), want) {
			t.Errorf("%v: ran %q, want %q", err, w.Exec.Calls(), want)
		}
		w.Write("/sys/fs/selinux/enforce", 0o644, "0")
	}
}
