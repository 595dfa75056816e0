// SPDX-License-Identifier: Apache-2.0

// Package evidence saves what explains the failure of a test on lab machines, before they are removed.
package evidence

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// Variable is the environment variable with the directory for the files. The default is a new temporary one.
const Variable = "MUSTER_E2E_EVIDENCE"

const (
	pressure = "grep -H . /proc/loadavg /proc/pressure/* /proc/meminfo; df -h / /dev/shm; ps -eo pid,stat,time,rss,comm --sort=-time | head -n 30"
	journal  = "journalctl --no-pager --merge -o short-precise"
)

// Keep saves the pressure of this computer, and the pressure, journal and console of each machine, if the test has failed.
func Keep(t testing.TB, l *lab.Lab) {
	if !t.Failed() {
		return
	}
	dir := filepath.Join(cmp.Or(os.Getenv(Variable), filepath.Join(os.TempDir(), "muster-evidence-"+rand.Text())), l.Name())
	machines, err := l.Machines()
	if err := errors.Join(err, os.MkdirAll(dir, 0o700)); err != nil {
		t.Logf("keep the hosts' journals: %v", err)
		return
	}
	save := func(name string, text []byte, failure error) {
		if failure != nil {
			text = fmt.Appendf(text, "\nincomplete: %v\n", failure)
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Log(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // the test's own has ended
	defer cancel()
	own, err := exec.CommandContext(ctx, "sh", "-c", pressure).CombinedOutput()
	save("computer.pressure", own, err)
	var all sync.WaitGroup
	for _, m := range machines {
		all.Go(func() {
			path, _ := l.Console(m.Name) // the machine exists
			console, err := os.ReadFile(path)
			save(m.Name+".console", console, err)
			text, err := l.Run(ctx, m.Name, pressure)
			save(m.Name+".pressure", []byte(text), err)
			text, err = l.Run(ctx, m.Name, journal)
			save(m.Name+".journal", []byte(text), err)
		})
	}
	all.Wait()
	t.Logf("the hosts' journals and pressure are in %s", dir)
}
