// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type netnsOptions struct {
	session.Flags
	namespace string
}

// NewNetnsCommand returns the command netns.
func NewNetnsCommand() *cobra.Command {
	var o netnsOptions
	cmd := &cobra.Command{
		Use:     "netns [NAMESPACE/]POD -- PROGRAM [ARGUMENTS...]",
		Short:   "Run a program of the host in the network of a pod",
		Example: "muster debug netns web-1 -n shop -- ss -tnp",
		Long: "Run a program of the pod's host in the network of the pod, as root: `muster netns shop/web-1 -- ss -tnp` lists its connections, also if its image has no programs. " +
			"Only the network is the pod's: files and processes are those of the host. The program gets no input, and ends with this command.",
		Args: cobra.MinimumNArgs(2),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	addNamespace(cmd, &o.namespace)
	return cmd
}

func (o *netnsOptions) run(ctx context.Context, c *session.Session, args []string) error {
	in, name, err := objectName("pod", o.namespace, args[0])
	if err != nil {
		return err
	}
	return c.InPod(ctx, in, name, c.Out, c.Err, args[1:]...)
}

type captureOptions struct {
	session.Flags
	namespace string
}

// NewCaptureCommand returns the command capture.
func NewCaptureCommand() *cobra.Command {
	var o captureOptions
	cmd := &cobra.Command{
		Use:     "capture [NAMESPACE/]POD",
		Short:   "Write the packets of a pod to standard output, for Wireshark",
		Example: "muster debug capture shop/web-1 > web.pcap",
		Long: "Write all packets that a pod sends and receives to standard output, in the format of pcap, until Ctrl-C: `muster capture shop/web-1 > web.pcap`, or " +
			"`muster capture shop/web-1 | wireshark -k -i -` to follow them. The host needs no tcpdump. Packets contain what programs send, passwords included.",
		Args: cobra.ExactArgs(1),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	addNamespace(cmd, &o.namespace)
	return cmd
}

func (o *captureOptions) run(ctx context.Context, c *session.Session, args []string) error {
	in, name, err := objectName("pod", o.namespace, args[0])
	if err != nil {
		return err
	}
	out := c.Raw().Out
	if console.IsTerminal(out) {
		return errors.New("a terminal cannot show packets: add `> FILE`, or `| wireshark -k -i -`")
	}
	err = c.InPod(ctx, in, name, out, c.Err)
	if ctx.Err() != nil {
		return nil // Ctrl-C is how it ends
	}
	return err
}

func addNamespace(cmd *cobra.Command, namespace *string) {
	cmd.Flags().StringVarP(namespace, "namespace", "n", "", "namespace, as for kubectl")
}

// objectName splits [NAMESPACE/]NAME. flag is the value of --namespace.
func objectName(kind, flag, text string) (namespace, name string, err error) {
	namespace, name, given := strings.Cut(text, "/")
	if !given {
		namespace, name = cmp.Or(flag, "default"), text
	}
	if flag != "" && namespace != flag {
		return "", "", fmt.Errorf("%s is not in namespace %s: omit --namespace", text, flag)
	}
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return "", "", fmt.Errorf("%q is not the name of a %s: write NAMESPACE/NAME, or NAME for one in namespace default", text, kind)
	}
	return namespace, name, nil
}
