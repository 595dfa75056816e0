// SPDX-License-Identifier: Apache-2.0

// Package labcluster gives a benchmark lab machines, muster from this source tree, and an inventory file.
package labcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
)

// Cluster is a lab in which muster installs a cluster.
type Cluster struct {
	Lab *lab.Lab

	name, dir string
	inventory []byte // as the lab has written it
	progress  io.Writer
	begun     time.Time
}

// Up builds muster, and its bundle with more arguments of `muster bundle build`, and starts the machines. A lab
// of the same name is removed first. Call Down also after an error.
func Up(ctx context.Context, spec lab.Spec, progress io.Writer, bundle ...string) (c *Cluster, err error) {
	c = &Cluster{name: spec.Name, progress: progress, begun: time.Now()}
	if c.dir, err = os.MkdirTemp("", "muster-"+spec.Name+"-"); err != nil {
		return c, err
	}
	muster := filepath.Join(c.dir, "muster")
	c.Logf("building muster and the bundle")
	if _, err := program.Output(exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", muster, "github.com/muster-project/muster/cmd/muster")); err != nil {
		return c, err
	}
	if _, err := program.Output(exec.CommandContext(ctx, muster, append([]string{"bundle", "build"}, bundle...)...)); err != nil {
		return c, err
	}
	if err := lab.Down(ctx, spec.Name); err != nil {
		return c, err
	}
	c.Logf("starting the machines")
	spec.Forwarder = []string{muster, "lab", "forward"}
	if c.Lab, err = lab.Up(ctx, spec, nil); err != nil {
		return c, err
	}
	if c.inventory, err = os.ReadFile(c.Lab.Inventory()); err != nil {
		return c, err
	}
	return c, os.WriteFile(c.file(), c.inventory, 0o600)
}

// Down removes the lab and all files, also if ctx has ended.
func (c *Cluster) Down(ctx context.Context) error {
	return errors.Join(lab.Down(context.WithoutCancel(ctx), c.name), os.RemoveAll(c.dir))
}

// Logf reports progress, with the time since Up.
func (c *Cluster) Logf(format string, args ...any) {
	fmt.Fprintf(c.progress, "%7.1fs  %s\n", time.Since(c.begun).Seconds(), fmt.Sprintf(format, args...))
}

func (c *Cluster) file() string { return filepath.Join(c.dir, "muster.yaml") }

// Kubeconfig returns the path of the file that `muster init` writes.
func (c *Cluster) Kubeconfig() string { return filepath.Join(c.dir, "kubeconfig") }

// Configure writes the lab's inventory with more keys at its top level, and more below api. Both are
// lines of YAML, and replace those of an earlier call.
func (c *Cluster) Configure(top, api string) error {
	return os.WriteFile(c.file(), bytes.Replace(c.inventory, []byte("\napi:\n"), []byte("\n"+top+"\napi:\n  "+api+"\n"), 1), 0o600)
}

// Replace replaces a text in the inventory, for later calls of Configure too.
func (c *Cluster) Replace(old, text string) error {
	if !bytes.Contains(c.inventory, []byte(old)) {
		return fmt.Errorf("the inventory does not contain %q", old)
	}
	c.inventory = bytes.Replace(c.inventory, []byte(old), []byte(text), 1)
	return os.WriteFile(c.file(), c.inventory, 0o600)
}

// Env returns the variables with which muster uses this cluster.
func (c *Cluster) Env() []string {
	return []string{"MUSTER_INVENTORY=" + c.file(), "KUBECONFIG=" + c.Kubeconfig()}
}

// Muster runs muster, and returns its standard output.
func (c *Cluster) Muster(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(c.dir, "muster"), args...)
	cmd.Env = append(os.Environ(), c.Env()...)
	return program.Output(cmd)
}

// Timed runs muster, and returns how long that took.
func (c *Cluster) Timed(ctx context.Context, args ...string) (time.Duration, error) {
	begun := time.Now()
	_, err := c.Muster(ctx, args...)
	took := time.Since(begun)
	c.Logf("muster %s: %.1fs", args[0], took.Seconds())
	return took, err
}

// Client returns a client of the API without a limit for its rate.
func (c *Cluster) Client() (*kubernetes.Clientset, error) {
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	return kubernetes.NewForConfig(config)
}
