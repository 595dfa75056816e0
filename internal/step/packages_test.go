// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// withPackageManager returns a step for a host whose package manager first fails with each of the messages.
func withPackageManager(w world, manager string, failures ...string) hoststep.Packages {
	list, log := "config-files nftables\ninstalled mawk awk, other\n", ""
	query := func(context.Context, io.Reader, []string) (string, error) { return list, nil }
	w.Exec.Programs["dpkg-query"], w.Exec.Programs["rpm"] = query, query
	w.Exec.Programs["journalctl"] = func(context.Context, io.Reader, []string) (string, error) { return log, nil }
	w.Exec.Programs["systemd-run"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if len(failures) > 0 {
			log, failures = failures[0], failures[1:]
			return "", errors.New("exit 100")
		}
		list += "installed " + argv[len(argv)-1] + "\n"
		return "", nil
	}
	return hoststep.Packages{Manager: manager, Names: []string{"nftables", "awk"}}
}

func preparationSamples() []sample {
	return []sample{
		{kind: "packages", make: func(w world) step.Step { return withPackageManager(w, "apt-get") },
			silence: func(w world) {
				w.Exec.Programs["dpkg-query"] = func(context.Context, io.Reader, []string) (string, error) { return "", errSilent }
			},
		},
		{kind: "no-swap", silence: loop("/proc/swaps"), make: func(w world) step.Step {
			w.Write("/proc/swaps", 0o644, "Filename\n/swap.img\n")
			w.Exec.Programs["swapoff"] = func(context.Context, io.Reader, []string) (string, error) {
				w.Write("/proc/swaps", 0o644, "Filename\n")
				return "", nil
			}
			return hoststep.NoSwap{}
		}},
	}
}

func TestPackagesWaitOnlyForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := steptest.New(t)
		w.Write("/run/cloud-init/status.json", 0o644, "{}")
		time.AfterFunc(time.Minute, func() { w.Write("/run/cloud-init/result.json", 0o644, "{}") })
		begun := time.Now()
		execute(w, withPackageManager(w, "zypper", "System management is locked by the application"))
		if time.Since(begun) < time.Minute {
			t.Error("it has not waited for cloud-init")
		}
		execute(w, withPackageManager(w, "dnf", "Transaction failed: Failed to obtain rpm transaction lock. Another transaction is in progress."))
		err := withPackageManager(w, "dnf", "Unable to find a match").Do(t.Context(), w.Host)
		if !strings.HasPrefix(fmt.Sprint(err), "dnf cannot install nftables: Unable to find a match") {
			t.Error(err)
		}
	})
}
