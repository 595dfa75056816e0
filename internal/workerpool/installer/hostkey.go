// SPDX-License-Identifier: Apache-2.0

package installer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// HostKey returns the key that a member's machine presents. If a script has created the machine and lists no key for
// it, the machine has to prove first that it is the one that was created.
func (in *Installer) HostKey(ctx context.Context, p inventory.Pool, m workerpool.Member) (string, error) {
	h, err := m.Host(in.Inventory.Cluster, p)
	if err != nil {
		return "", err
	}
	h.SSH.HostKey = ""
	o := in.sshOptions(h.Address)
	o.Timeout = 5 * time.Second
	_, err = ssh.Dial(ctx, h, o) // it always fails, because no key is known
	unknown, is := errors.AsType[*ssh.HostKeyUnknownError](err)
	if !is {
		return "", loginError(err)
	}
	_, h.SSH.HostKey, _ = strings.Cut(strings.TrimSpace(unknown.Line), " ")
	if script, is := in.Drivers[p.Name].(driver.Script); is && !m.Borrowed() && m.Machine.HostKey == "" {
		if err := in.requireProof(ctx, h, script.Proof(m.Name)); err != nil {
			return "", loginError(err)
		}
	}
	return h.SSH.HostKey, nil
}

// requireProof returns an error unless the authorized_keys of a machine have the proof. It sends the machine no secret.
// A machine in the middle cannot fetch the proof from the real one, as the signature of a login is valid for one
// session only (RFC 4252, section 7).
func (in *Installer) requireProof(ctx context.Context, h inventory.Host, proof string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	conn, err := ssh.Dial(ctx, h, in.sshOptions(h.Address))
	if err != nil {
		return err
	}
	defer conn.Close()
	keys, err := conn.Run(ctx, remote.Cmd{Argv: []string{"cat", ".ssh/authorized_keys"}}) // a session begins in the user's home directory
	if err != nil && !errtree.Has[*remote.ExitError](err) {
		return err
	}
	if !bytes.Contains(keys.Stdout, []byte(proof)) {
		return fmt.Errorf("the machine at %s did not get this node's user data, and may be another one: "+
			"have the driver pass the input of create to cloud-init, or list the machine's hostKey", h.Address)
	}
	return nil
}
