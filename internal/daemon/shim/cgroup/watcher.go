// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Watcher reports when the kernel kills processes of containers because memory
// ran out. One goroutine serves all containers.
type Watcher struct {
	oom    func(key string, kills uint64)
	alarms alarms

	mu     sync.Mutex // held while oom runs, to guarantee the order that Check documents
	groups map[string]*watched
}

type watched struct {
	group  Group
	alarm  int
	kills  uint64 // last count passed to oom
	others uint64 // last count of the rest of the pod
	gone   bool   // the group was removed: its count is final
}

// alarms are the kernel's notifications that memory ran out.
type alarms interface {
	add(Group) (alarm int, err error)
	remove(alarm int)
	// next waits for alarms; -1 stands for any. The error is os.ErrClosed after
	// close.
	next() ([]int, error)
	close() error
	// early reports whether alarms come before a process has ended, not after.
	early() bool
}

// NewWatcher returns a Watcher that calls oom once for each increase of a group's
// count of killed processes, with the new count. Calls do not overlap. oom must
// not call the Watcher.
func NewWatcher(oom func(key string, kills uint64)) (*Watcher, error) {
	on, err := thisHost()
	if err != nil {
		return nil, err
	}
	return on.watcher(oom)
}

func (h *layout) watcher(oom func(key string, kills uint64)) (*Watcher, error) {
	newAlarms := newFileEvents
	if h.unified == "" {
		newAlarms = newNotices
	}
	a, err := newAlarms()
	if err != nil {
		return nil, fmt.Errorf("watch for processes that run out of memory: %w", err)
	}
	w := &Watcher{oom: oom, alarms: a, groups: map[string]*watched{}}
	go w.run()
	return w, nil
}

// Add watches a group until Remove. It reports processes beyond known at once:
// known is 0 for a new container, and the last count passed to oom for a
// container that was watched before.
func (w *Watcher) Add(key string, g Group, known uint64) error {
	w.Remove(key)
	alarm, err := w.alarms.add(g)
	if err != nil {
		return fmt.Errorf("watch the memory of %s: %w", g.top(), err)
	}
	w.mu.Lock()
	w.groups[key] = &watched{group: g, alarm: alarm, kills: known}
	w.mu.Unlock()
	w.Check(key)
	return nil
}

// Remove ends the watch. Until then the kernel keeps the memory of a removed
// cgroup.
func (w *Watcher) Remove(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.groups[key]; g != nil {
		w.alarms.remove(g.alarm)
		delete(w.groups, key)
	}
}

// Check reads a group's count now. When it returns, oom has been called for every
// process that had ended before the call, so that a client learns the reason
// before the exit.
func (w *Watcher) Check(key string) { w.check(key) }

func (w *Watcher) check(key string) (told bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.groups[key]
	if g == nil || g.gone {
		return false
	}
	var kills uint64
	if kills, g.gone = g.count(); kills <= g.kills {
		return false
	}
	g.kills = kills
	w.oom(key, kills)
	for _, other := range w.groups {
		if pod := other.group.pod(); pod != "" && pod == g.group.pod() {
			other.count()
		}
	}
	return true
}

// count returns how many processes the group has lost, and whether the group was
// removed.
//
// systemd removes the cgroup of a container when it is empty, often before the
// count was read: then containerd reports a pod that ran out of memory as "Error"
// (handleContainerExit in internal/cri/server/events.go). The kernel also counts
// in the groups above, of which the pod's remains. The result is only wrong for a
// container that ends at the moment when another container of its pod loses a
// process.
func (g *watched) count() (kills uint64, gone bool) {
	for {
		before := g.group.podOOMKills()
		kills, err := g.group.OOMKills()
		pod := g.group.podOOMKills()
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENODEV):
			return pod - min(pod, g.others), true
		case err != nil:
			return 0, false
		case pod == before:
			g.others = pod - min(pod, kills)
			return kills, false
		}
	}
}

// Close ends all watches. oom is not called after it.
func (w *Watcher) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, g := range w.groups {
		w.alarms.remove(g.alarm)
		delete(w.groups, key)
	}
	return w.alarms.close()
}

func (w *Watcher) run() {
	for {
		wentOff, err := w.alarms.next()
		if err != nil {
			return // closed: nothing else ends the wait
		}
		for _, alarm := range wentOff {
			for _, key := range w.keys(alarm) {
				if !w.check(key) && w.alarms.early() {
					w.checkLater(key, 10*time.Millisecond)
				}
			}
		}
	}
}

func (w *Watcher) keys(alarm int) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var keys []string
	for key, g := range w.groups {
		if g.alarm == alarm || alarm < 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// checkLater reads the count again until it has risen, for two seconds in all:
// after the alarm, a process may also have got memory.
func (w *Watcher) checkLater(key string, wait time.Duration) {
	if wait > time.Second {
		return
	}
	time.AfterFunc(wait, func() {
		if !w.check(key) {
			w.checkLater(key, 2*wait)
		}
	})
}
