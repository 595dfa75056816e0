// SPDX-License-Identifier: Apache-2.0

// Package nodecmd is the program muster-node.
package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// commands by name; the usage text lists them in this order.
var commands = []struct {
	name, help string
	run        func(ctx context.Context, args []string, in io.Reader, out io.Writer) error
}{
	{"serve", "be driven by muster over stdin and stdout", serve},
	{"trial", "undo a change that is not confirmed, unless the host works", trial},
	{"cni-config", "write the CNI configuration from flannel's subnet file", cniConfig},
	{"reconcile", "keep a node's pod network as muster made it", reconcile},
	{"guard-images", "keep pushed images from being pulled elsewhere", guardImages},
	{"balance", "relay this node's connections to API servers that are ready", balance},
	{"approve", "approve the serving certificates that kubelets ask for", approve},
	{"addresses", "assign addresses of the machines' network to pods", addresses},
	{"cni", "be a CNI plugin: give a pod its addresses of the machines' network", cni},
	{"vip", "keep the API's address on one of the control planes", vipCommand},
	{"sign", "renew the certificates of hosts without CA keys", sign},
	{"renew", "renew this host's certificates if they are due", renew},
	{"replicate", "fetch the backups of the control planes", replicate},
	{"volumes", "back up and move this node's volumes, and keep the backups of others", volumes},
	{"certificates", "print this host's certificates as JSON", certificates},
	{"programs", "print this host's programs and their modules as JSON", programs},
	{"netns", "run a program in the network of a pod, or capture its packets", netns},
	{"connect", "relay stdin and stdout to a TCP address", connect},
	{"version", "print the version", version},
}

// Main runs the program, and returns its exit code.
func Main() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdin, os.Stdout)
	stop()
	var program *programError
	if errors.As(err, &program) { // it has written why
		return program.code
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "muster-node:", err)
		return 1
	}
	return 0
}

func run(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	if len(args) > 0 {
		for _, c := range commands {
			if c.name == args[0] {
				return c.run(ctx, args[1:], in, out)
			}
		}
	}
	usage := "usage: muster-node COMMAND"
	for _, c := range commands {
		usage += fmt.Sprintf("\n  %-12s %s", c.name, c.help)
	}
	return fmt.Errorf("%s", usage)
}
