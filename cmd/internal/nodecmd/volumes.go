// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"flag"
	"io"
	"log"
	"net"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/internal/daemon/volumes/node"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// volumes runs as a service on the nodes of a cluster with local volumes. Its arguments are the directories for new ones.
func volumes(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("volumes", flag.ContinueOnError)
	listen := flags.String("listen", "", "address and port")
	thaw := flags.Bool("thaw", false, "only thaw the pods that the service has frozen")
	if err := flags.Parse(args); err != nil {
		return err
	}
	freezer := node.Freezer{Kubelet: templates.KubeletDir, Pods: "/sys/fs/cgroup/" + units.KubeletGroup, Frozen: templates.VolumesRunDir}
	if *thaw {
		return freezer.ThawAll()
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", *listen)
	if err != nil {
		return err
	}
	as := credentials("", "volumes")
	s := node.Service{
		Identity: protocol.Identity{CA: as.CA, Cert: as.Cert, Key: as.Key}, Repositories: templates.VolumeBackupDir, Programs: templates.ResticDir,
		Work: templates.VolumesWorkDir, Volumes: flags.Args(), System: []string{"/", templates.KubeletDir, "/var/lib/containerd", templates.EtcdDataDir}, Freezer: freezer, Log: log.New(out, "", 0),
	}
	notify := func(state string) { _, _ = daemon.SdNotify(false, state) } // systemd restarts a service that it does not hear from
	notify(daemon.SdNotifyReady)
	defer poll.Every(5*time.Second, func() { notify(daemon.SdNotifyWatchdog) })()
	return s.Serve(ctx, listener)
}
