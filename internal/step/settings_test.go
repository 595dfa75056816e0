// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const kubeletProgram = "/opt/muster/releases/kubernetes/1.37.3/bin/kubelet"

// A parameter that is removed from the inventory file gets the value from before muster, also if the file has had several.
func TestSysctlsRestore(t *testing.T) {
	const file = "/proc/sys/vm/swappiness"
	w := steptest.New(t)
	w.Write(file, 0o644, "60\n")
	for _, c := range []struct {
		values map[string]string
		want   string
	}{
		{map[string]string{"vm.swappiness": "10"}, "10"},
		{map[string]string{"vm.swappiness": "20"}, "20"},
		{nil, "60"},
	} {
		if err := (hoststep.Sysctls{Values: c.values}).Do(t.Context(), w.Host); err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(w.Read(file)); got != c.want {
			t.Errorf("%v: the kernel has %q, want %q", c.values, got, c.want)
		}
	}
}

// The kernel shows 0 for the one of two parameters that does not apply, and refuses that value.
func TestSysctlsRestoreCounterpart(t *testing.T) {
	const limit, ratio = "/proc/sys/vm/dirty_bytes", "/proc/sys/vm/dirty_ratio"
	w := steptest.New(t)
	w.Write(limit, 0o644, "0\n")
	w.Write(ratio, 0o644, "30\n")
	if err := (hoststep.Sysctls{Values: map[string]string{"vm.dirty_bytes": "100000"}}).Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	w.Write(ratio, 0o644, "0\n")
	if err := (hoststep.Sysctls{}).Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	if got := w.Read(limit) + " " + w.Read(ratio); got != "100000 30" {
		t.Errorf("the files have %q, want only the ratio restored", got)
	}
}

// The error has the cause alone, without the command line and the rest of the log.
func TestAcceptedErrors(t *testing.T) {
	const failed = `kubelet --x: exit 1: I1 "Effective KubeletConfiguration"
E1222 16:35:16.746871   12705 run.go:72] "command failed" err="%"`
	for name, c := range map[string]struct{ prints, ends, want string }{
		"accepts":            {strings.Replace(failed, "%", "cannot exit: no lock file specified", 1), "no lock file specified", ""},
		"refuses":            {strings.Replace(failed, "%", `policy \"a\" is unknown`, 1), "no lock file specified", `settings of the inventory file: policy "a" is unknown;`},
		"one of several":     {strings.Replace(failed, "%", "[no lock file specified, plugin a, b is unknown]", 1), "no lock file specified", "inventory file: [plugin a, b is unknown];"},
		"unknown argument":   {"kube-apiserver --x: exit 1: Error: unknown flag: --x\n", "", "inventory file: unknown flag: --x;"},
		"ends without error": {"", "no lock file specified", "without an error"},
	} {
		w := steptest.New(t)
		w.Write(kubeletProgram, 0o755, "")
		w.Exec.Programs[kubeletProgram] = func(context.Context, io.Reader, []string) (string, error) {
			if c.prints == "" {
				return "", nil
			}
			return "", errors.New(c.prints)
		}
		s := hoststep.Accepted{Name: "kubelet", Argv: []string{kubeletProgram}, Ends: c.ends}
		err := s.Do(t.Context(), w.Host)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
		done(t, w, s, c.want == "")
	}
}
