// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// InPod runs a program of a pod's host in the network of the pod, and copies its output to out. The
// end of what it writes to its standard error is written to errOut when it has ended. Without a
// program, InPod writes the pod's packets in the format of pcap, until ctx ends.
func (c *Cluster) InPod(ctx context.Context, namespace, name string, out, errOut io.Writer, argv ...string) error {
	pod, err := runningPod(ctx, newReader(ctx, c.Inventory, c.Pool), namespace, name)
	if err != nil {
		return err
	}
	host := pod.Spec.NodeName
	if len(argv) == 0 && pod.Spec.HostNetwork {
		return fmt.Errorf("pod %s/%s uses the network of %s, whose packets include those that carry the capture: leave them out with "+
			"`muster netns %[1]s/%[2]s -- tcpdump -U -w - not port 22`", namespace, name, host)
	}
	link, err := c.Pool.Link(ctx, host)
	if err != nil {
		return fmt.Errorf("%s: %w", host, err)
	}
	session, err := link.Start(ctx, remote.Cmd{Argv: append([]string{templates.BinDir + "/muster-node", "netns", pod.Metadata.UID}, argv...)})
	if err != nil {
		return err
	}
	defer session.Close()
	_, err = io.Copy(out, session)
	ended := session.Wait()
	var exit *remote.ExitError
	switch {
	case strings.Contains(session.Stderr(), "usage: muster-node COMMAND"):
		return fmt.Errorf("%s: its muster-node is from an earlier release: run `muster apply`", host)
	case errors.As(ended, &exit):
		fmt.Fprint(errOut, exit.Stderr)
		return fmt.Errorf("%s: %s ended with exit code %d", host, append(argv, "the capture")[0], exit.Code)
	case ended != nil:
		return ended
	}
	fmt.Fprint(errOut, session.Stderr())
	return err
}
