// SPDX-License-Identifier: Apache-2.0

package adoptstep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

// Takeover replaces static pods by units. The pods end in their order, and the units start in the
// reverse one. If a unit does not start, the pods do again, from the files that FilesKept has copied.
type Takeover struct{ Pods []StaticPod }

var _ = step.Declare[Takeover]("takeover", step.ReasonOther)

// StaticPod is a program of kubeadm's control plane, with the unit that replaces it.
type StaticPod struct {
	Manifest string
	// Port is one that the program closes when it stops serving, on the loopback address.
	Port int
	// Files are those that the pod needs and earlier steps have replaced.
	Files []string `json:",omitempty"`
	// Database is set for etcd, whose data get the unit's user as their owner.
	Database bool `json:",omitempty"`
	Unit     step.Unit
}

// Timeouts of a Takeover. The kubelet kills a pod 30 seconds after it has noticed the change.
const (
	podEndTimeout   = 2 * time.Minute
	takeoverTimeout = 10 * time.Minute
)

// units returns the units in the order of their start.
func (t Takeover) units() step.Together {
	var all step.Together
	for _, p := range t.Pods {
		all.Units = append([]step.Unit{p.Unit}, all.Units...)
	}
	return all
}

func (t Takeover) String() string { return "static pods give way to " + t.units().String() }

func (Takeover) HandsOver() {}

// Touches returns the units, and the files of the pods.
func (t Takeover) Touches() []step.Touch {
	all := t.units().Touches()
	for _, p := range t.Pods {
		all = append(append(all, step.TouchPaths(p.Manifest)...), step.TouchPaths(p.Files...)...)
	}
	return all
}

// Done reports whether there are no manifests, and the units run.
func (t Takeover) Done(ctx context.Context, h *host.Host) (bool, error) {
	for _, p := range t.Pods {
		if is, err := step.Exists(h, p.Manifest); is || err != nil {
			return false, err
		}
	}
	return t.units().Done(ctx, h)
}

// Do continues when the connection to the operator ends, as neither pod nor unit may be serving then.
func (t Takeover) Do(ctx context.Context, h *host.Host) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeoverTimeout+podEndTimeout)
	defer cancel()
	pods, err := t.left(ctx, h)
	if err != nil {
		return err
	}
	if len(pods) == 0 {
		return t.units().Do(ctx, h)
	}
	t.Pods = pods
	limited, stop := context.WithTimeout(ctx, takeoverTimeout)
	defer stop()
	if err = t.replace(limited, h); err == nil {
		return nil
	}
	if back := t.undo(ctx, h); back != nil {
		return fmt.Errorf("%w; and the static pods were not restored: %w", err, back)
	}
	return fmt.Errorf("%w; the static pods start again", err)
}

// left returns the pods whose units have not taken over: an earlier attempt may have started some.
func (t Takeover) left(ctx context.Context, h *host.Host) ([]StaticPod, error) {
	var pods []StaticPod
	for _, p := range t.Pods {
		state, err := h.Units.State(ctx, p.Unit.Name)
		if err != nil {
			return nil, err
		}
		is, err := step.Exists(h, p.Manifest)
		if err != nil {
			return nil, err
		}
		if is || !state.Active {
			pods = append(pods, p)
		}
	}
	return pods, nil
}

// stop stops and disables the unit, if it was started: units that are PartOf it stop too.
func (p StaticPod) stop(ctx context.Context, h *host.Host) error {
	state, err := h.Units.State(ctx, p.Unit.Name)
	if err != nil || !state.Enabled && !state.Active {
		return err
	}
	return h.Units.Remove(ctx, p.Unit.Name)
}

func (t Takeover) replace(ctx context.Context, h *host.Host) error {
	// systemd reads the new units now, and not while nothing serves.
	if _, err := h.Exec.Run(ctx, nil, "systemctl", "daemon-reload"); err != nil {
		return err
	}
	for _, p := range t.Pods {
		if err := p.stop(ctx, h); err != nil {
			return err
		}
		if err := p.end(ctx, h); err != nil {
			return fmt.Errorf("end the pod of %s: %w", p.Manifest, err)
		}
	}
	return step.StartEach(ctx, h, t.units().Units)
}

// undo leaves a unit that runs: a member of etcd may have upgraded its data, and serves kubeadm's API server too.
func (t Takeover) undo(ctx context.Context, h *host.Host) error {
	pods, err := t.left(ctx, h)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if err := p.stop(ctx, h); err != nil {
			return err
		}
		for _, file := range append(slices.Clone(p.Files), p.Manifest) {
			if err := copyRegular(h, templates.KubeadmCopyDir+file, file); err != nil {
				return err
			}
		}
	}
	// The controller manager has stopped if the unit of the API server has.
	state, err := h.Units.State(ctx, templates.ControllerManagerService)
	if err != nil || !state.Enabled || state.Active {
		return err
	}
	return h.Units.Restart(ctx, templates.ControllerManagerService)
}

// Explain returns the states of the units and their last log lines.
func (t Takeover) Explain(ctx context.Context, h *host.Host) []string {
	return t.units().Explain(ctx, h)
}

// end removes the manifest, and waits until the unit can start. That is before an API server has
// exited: it closes its port first, and then completes its requests.
func (p StaticPod) end(ctx context.Context, h *host.Host) error {
	if err := errors.Join(step.ClearWay(h.Path(p.Manifest)), atomicfile.SyncDir(h.Path(path.Dir(p.Manifest)))); err != nil {
		return err
	}
	err := poll.Within(ctx, podEndTimeout, step.Silently, func(ctx context.Context) (string, error) {
		conn, err := h.Net().Dial(ctx, "tcp", net.JoinHostPort("localhost", strconv.Itoa(p.Port)))
		if err == nil {
			_ = conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Sprintf("port %d is still open: the kubelet has to run to end the pod", p.Port), nil
		}
		if p.Database {
			return databaseOpen(h)
		}
		return "", nil
	})
	if err != nil || !p.Database {
		return err
	}
	return filepath.WalkDir(h.Path(etcdstep.MemberDir), func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return h.Chown(name, templates.EtcdUser)
	})
}

// databaseOpen returns a text while etcd has the lock of its database (go.etcd.io/bbolt, flock).
func databaseOpen(h *host.Host) (string, error) {
	f, err := os.Open(h.Path(etcdstep.MemberDir + "/snap/db"))
	if err != nil {
		return "", err
	}
	defer f.Close()
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return "etcd still has its database open", nil
	}
	return "", err
}
