// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/text/mask"
)

const (
	// ChangeTimeout limits a call of create or delete.
	ChangeTimeout = 10 * time.Minute
	listTimeout   = time.Minute
	maxOutput     = 4 << 20 // bytes, of each stream
)

// Script is a driver that the user has written.
type Script struct {
	Path          string
	Cluster, Pool string
	// User and PublicKey are the login that a new machine has to accept.
	User, PublicKey string
	// Secret is the key from which Proof is derived. All control planes have the same.
	Secret []byte
}

// Proof returns the comment of the public key that Create passes to the script for a member. Only the machine that
// was created for that member has it in its authorized_keys.
func (s Script) Proof(name string) string {
	mac := hmac.New(sha256.New, s.Secret)
	mac.Write([]byte(s.Cluster + "/" + name))
	return fmt.Sprintf("muster-%x", mac.Sum(nil)[:16])
}

// List runs the command list.
func (s Script) List(ctx context.Context) (List, error) {
	out, err := s.run(ctx, listTimeout, "", "list")
	if err != nil {
		return List{}, err
	}
	list, err := parse(out)
	if err != nil {
		return List{}, fmt.Errorf("driver list: %s", mask.Text(err.Error()))
	}
	return list, nil
}

const userData = `#cloud-config
hostname: %s
disable_root: false
users:
- name: %q
  sudo: ALL=(ALL) NOPASSWD:ALL
  ssh_authorized_keys: [%q]
`

// Create runs the command create, whose input is the user data for cloud-init.
func (s Script) Create(ctx context.Context, name string) error {
	s.PublicKey += " " + s.Proof(name)
	_, err := s.run(ctx, ChangeTimeout, fmt.Sprintf(userData, name, cmp.Or(s.User, "root"), s.PublicKey), "create", name)
	return err
}

// Delete runs the command delete.
func (s Script) Delete(ctx context.Context, name string) error {
	_, err := s.run(ctx, ChangeTimeout, "", "delete", name)
	return err
}

func (s Script) run(ctx context.Context, timeout time.Duration, input string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no result within %s", timeout))
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	cmd := exec.CommandContext(ctx, s.Path, args...)
	cmd.Env = []string{"PATH=" + local.Path, "HOME=/root", "MUSTER_CLUSTER=" + s.Cluster, "MUSTER_POOL=" + s.Pool, "MUSTER_SSH_KEY=" + s.PublicKey}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	stdout, stderr := limited{abort: abort}, limited{abort: abort}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	err := cmd.Run()
	if err = cmp.Or(context.Cause(ctx), err); err == nil {
		return stdout.data, nil
	}
	if said := bytes.TrimSpace(stderr.data); len(said) > 0 {
		err = fmt.Errorf("%w: %s", err, mask.Text(fmt.Sprintf("%.1000s", said[bytes.LastIndexByte(said, '\n')+1:])))
	}
	return nil, fmt.Errorf("driver %s: %w", args[0], err)
}

// limited keeps the output of a script, and ends one that prints too much.
type limited struct {
	data  []byte
	abort context.CancelCauseFunc
}

func (l *limited) Write(p []byte) (int, error) {
	if len(l.data)+len(p) > maxOutput {
		l.abort(fmt.Errorf("more than %d MiB of output", maxOutput>>20))
	} else {
		l.data = append(l.data, p...)
	}
	return len(p), nil
}
