// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/poll"
)

// watchdogVariable has the timeout of systemd's watchdog. The unit does not use WatchdogSec, because a rollback can install a
// program that sends no keep-alive messages.
const watchdogVariable = "MUSTER_ETCD_WATCHDOG"

// feedWatchdog has systemd restart the member once it has left requests unanswered for the timeout. It returns when
// ctx ends. Only silence counts: the port is closed while the member replaces its data, and a failure is not a hang.
func feedWatchdog(ctx context.Context, member http.RoundTripper, timeout time.Duration, notify func(string)) {
	period := timeout / 10
	notify(fmt.Sprint("WATCHDOG_USEC=", timeout.Microseconds()))
	for poll.Sleep(ctx, period) {
		if !hangs(ctx, member, period) {
			notify(daemon.SdNotifyWatchdog)
		}
	}
}

// hangs asks the member for a read that needs no quorum.
func hangs(ctx context.Context, member http.RoundTripper, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, etcd.DefaultMetricsURL+"/livez", nil) // the URL is valid
	if response, err := member.RoundTrip(request); err == nil {
		response.Body.Close()
	}
	return ctx.Err() != nil
}
