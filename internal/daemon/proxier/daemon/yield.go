// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/kernel"
	"github.com/muster-project/muster/internal/poll"
)

// yieldTick is how often handOver counts connections.
const yieldTick = 10 * time.Second

// retiring is what muster-proxier has left in the kernel, while another proxy serves.
type retiring interface {
	// yield leaves new connections to the other proxy.
	yield() error
	// connections returns how many connections to Services are left.
	connections(context.Context) (int, error)
	// cleanUp removes everything.
	cleanUp(context.Context) error
}

// errOwnAgain reports that muster-proxier runs again, or that its state was removed.
var errOwnAgain = errors.New("muster-proxier has nothing to hand over any more")

// handOver implements --hand-over: new connections are the other proxy's at once, and what
// muster-proxier has left in the kernel is removed when the last one of its own has ended.
func handOver(ctx context.Context, r retiring, log *slog.Logger) error {
	if err := r.yield(); err != nil {
		return ignoreOwnAgain(err)
	}
	last := -1
	for {
		n, err := r.connections(ctx)
		switch {
		case err != nil:
			return ignoreOwnAgain(err)
		case n == 0:
			log.Info("the last connection has ended")
			return r.cleanUp(ctx)
		case n != last:
			log.Info("waiting for connections to Services that muster-proxier began", "left", n)
		}
		last = n
		if !poll.Sleep(ctx, yieldTick) {
			return context.Cause(ctx)
		}
	}
}

func ignoreOwnAgain(err error) error {
	if errors.Is(err, errOwnAgain) {
		return nil
	}
	return err
}

// retiringKernel is the kernel of this host. It keeps muster-proxier from starting only while
// it reads or changes something.
type retiringKernel struct{ stateDir string }

// alone calls f unless muster-proxier runs, or has left nothing.
func (r retiringKernel) alone(f func() error) error {
	presence, err := absent(r.stateDir)
	if errors.Is(err, errPresent) || err == nil && presence == nil {
		return errOwnAgain
	}
	if err != nil {
		return err
	}
	return errors.Join(f(), presence.Close())
}

func (r retiringKernel) yield() error { return r.alone(kernel.Yield) }

func (r retiringKernel) connections(ctx context.Context) (n int, err error) {
	err = r.alone(func() error {
		k, err := kernel.Open(kernel.Options{StateDir: r.stateDir})
		if err != nil {
			return err
		}
		n, err = ownConnections(ctx, k)
		return errors.Join(err, k.Close())
	})
	return n, err
}

func (r retiringKernel) cleanUp(ctx context.Context) error { return cleanUp(ctx, r.stateDir) }

// ownConnections counts the connections of muster's virtual servers.
func ownConnections(ctx context.Context, k proxier.Kernel) (int, error) {
	have, err := k.Read(ctx)
	if err != nil {
		return 0, err
	}
	var own []proxier.Frontend
	none := proxier.NewState()
	for _, c := range proxier.Diff(have, none, proxier.Everything(have, none), 0).Servers {
		if c.Verb == proxier.DelServer {
			own = append(own, c.Frontend)
		}
	}
	conns, err := k.Connections(ctx, own)
	sum := 0
	for _, n := range conns {
		sum += n
	}
	return sum, err
}
