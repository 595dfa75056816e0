// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"bytes"
	"context"
	"io"

	"github.com/muster-project/muster/remote"
)

// Exec runs a command on a host as root, with an input, and copies what it writes to its standard output and
// standard error to out. The host needs no muster-node. The error of a command that has failed is a
// *remote.ExitError. After the end of ctx the command may still run.
func (c *Cluster) Exec(ctx context.Context, host string, input []byte, out io.Writer, argv ...string) error {
	link, err := c.Pool.Link(ctx, host)
	if err != nil {
		return err
	}
	name, err := remote.Quote(argv)
	if err != nil {
		return err
	}
	// Both streams as one keep the order of their lines.
	session, err := link.Start(ctx, remote.Cmd{Name: name, Argv: append([]string{"/bin/sh", "-c", `exec "$@" 2>&1`, "sh"}, argv...)})
	if err != nil {
		return err
	}
	fed := make(chan struct{})
	defer func() {
		_ = session.Close() // ends a pending write
		<-fed
	}()
	go func() {
		defer close(fed)
		_, _ = io.Copy(session, bytes.NewReader(input)) // a command may end without reading it
		_ = session.CloseWrite()
	}()
	_, err = io.Copy(out, session)
	if ended := session.Wait(); ended != nil {
		return ended
	}
	return err
}
