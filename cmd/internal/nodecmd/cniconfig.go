// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/templates"
)

// cniConfig turns the subnet that flanneld was given into the configuration
// that the container runtime reads. flanneld's unit runs it each time flanneld
// becomes ready.
func cniConfig(_ context.Context, args []string, _ io.Reader, _ io.Writer) error {
	flags := flag.NewFlagSet("cni-config", flag.ContinueOnError)
	subnetEnv := flags.String("subnet-env", templates.FlannelSubnetEnv, "file that flanneld writes")
	out := flags.String("out", templates.PodConflistPath, "CNI configuration to write")
	underlay := flags.Bool("underlay", false, "pods may have addresses of the machines' network")
	headroom := flags.Int("headroom", 0, "`bytes` by which the MTU of pods is less than flannel's")
	if err := flags.Parse(args); err != nil {
		return err
	}
	env, err := os.ReadFile(*subnetEnv)
	if err != nil {
		return err
	}
	conf, err := reconciler.Conflist(string(env))
	if err != nil {
		return fmt.Errorf("%s: %w", *subnetEnv, err)
	}
	conf.Underlay, conf.Headroom = *underlay, *headroom
	_, err = reconciler.WriteConflist(&host.Host{Root: "/", Now: time.Now}, *out, conf)
	return err
}
