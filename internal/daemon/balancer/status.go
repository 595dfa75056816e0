// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

func (b *Balancer) writeStatus(now time.Time) {
	data, err := json.MarshalIndent(Status{Written: now, Listen: b.listeners.addresses(), Servers: b.servers.status()}, "", "  ")
	if err == nil {
		// Not atomicfile: the file need not outlive a power cut, and a disk that is
		// busy must not keep the balancer.
		unfinished := b.StatusPath + ".new"
		err = errors.Join(os.WriteFile(unfinished, append(data, '\n'), 0o644), os.Chmod(unfinished, 0o644), os.Rename(unfinished, b.StatusPath))
	}
	text := fmt.Sprint(err)
	if err != nil && text != b.statusError { // it is written after each change: log a full disk once
		b.Log.Warn("write the status file", "error", err)
	}
	b.statusError = text
}

func (s *servers) status() []ServerStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []ServerStatus
	for _, one := range s.all {
		all = append(all, ServerStatus{
			Address: one.addr, State: one.state, Since: one.since, Reason: one.reason,
			Listed: one.listed[fromAPI], Connections: len(one.relays),
		})
	}
	slices.SortFunc(all, func(a, b ServerStatus) int { return a.Address.Compare(b.Address) })
	return all
}
