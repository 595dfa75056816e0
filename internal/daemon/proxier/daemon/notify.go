// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// notifier reports the program's state to the service manager.
type notifier interface {
	ready()
	alive()
	heartbeat() time.Duration // interval at which alive should be called
}

// systemd is the notifier for a unit of Type=notify. Elsewhere it does nothing.
type systemd struct{}

// defaultHeartbeat is the interval of heartbeats if the service manager requires
// none.
const defaultHeartbeat = 5 * time.Second

// An error is visible in the unit, which does not become ready or is restarted by
// its watchdog.
func (systemd) ready() { _, _ = daemon.SdNotify(false, daemon.SdNotifyReady) }
func (systemd) alive() { _, _ = daemon.SdNotify(false, daemon.SdNotifyWatchdog) }

func (systemd) heartbeat() time.Duration {
	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil || every == 0 {
		return defaultHeartbeat
	}
	return min(every/2, defaultHeartbeat)
}
