// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// ServiceSocket returns the socket of the service that StartService starts.
func (c *Containerd) ServiceSocket() string { return filepath.Join(c.Dir, "n", "shim.sock") }

// StartService starts the node's service, with its output in log, and waits until
// it listens. EndService ends it.
func (c *Containerd) StartService(log io.Writer) (*exec.Cmd, error) {
	cmd := exec.Command(c.Program, "service", "-events", c.EventSocket(), "-socket", c.ServiceSocket(), "-metrics", filepath.Join(c.Dir, "n", "metrics.sock"))
	cmd.Stderr = log
	cmd.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); <-tick.C {
		if _, err := os.Stat(c.ServiceSocket()); err == nil {
			return cmd, nil
		}
	}
	EndService(cmd)
	return nil, errors.New("the service does not listen within 20s")
}

// EndService kills a service, if it has not ended.
func EndService(cmd *exec.Cmd) {
	cmd.Process.Kill() //nolint:errcheck // it has ended
	cmd.Wait()         //nolint:errcheck // it was killed
}
