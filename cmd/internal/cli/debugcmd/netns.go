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
		Short:   "Run a host program in a pod's network namespace",
		Example: "muster netns web-1 -n shop -- ss -tnp",
		Long: "Run a program from the pod's host in the pod's network namespace, as root. For example, `muster netns " +
			"shop/web-1 -- ss -tnp` lists the pod's connections even if its image contains no tools.\n\n" +
			"The program sees the pod's network, but the host's files and processes. It gets no standard input, and is stopped when muster exits.",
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
	return c.Inspect().InPod(ctx, in, name, c.Out, c.Err, args[1:]...)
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
		Example: "muster capture shop/web-1 > web.pcap",
		Long: "Capture all packets that a pod sends and receives, and write them to standard output in pcap format until you press Ctrl-C. Save them with " +
			"`muster capture shop/web-1 > web.pcap`, or watch them live with `muster capture shop/web-1 | wireshark -k -i -`.\n\n" +
			"The host does not need tcpdump. The capture contains everything that the applications send, including passwords.",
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
	err = c.Inspect().InPod(ctx, in, name, out, c.Err)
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
