// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/volumes"
)

// Controller is that of one control plane.
type Controller struct {
	API kube.StreamAPI
	As  kube.Credentials
	// Backups has the recipients, the retention and the destinations, and Every the interval.
	Backups backup.Config
	Every   time.Duration
	// Programs has the file ARCH/restic for each architecture of the nodes. Work is for restic's caches.
	Programs, Work string
	Metrics        string // a file for the textfile collector
	Port           uint16 // of the nodes
	Log            *log.Logger
}

const (
	renewEvery = kube.LeaseDuration / 4
	roundEvery = 20 * time.Second
	// parallel is how many backups, prunes and copies run at a time.
	parallel = 4
)

// Run takes part in the election until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	election := kube.Election{API: c.API, As: c.As, Lease: volumes.Lease, Name: c.Backups.Host}
	try := func() (leads bool, until time.Time, err error) {
		asked := time.Now()
		ctx, cancel := context.WithTimeout(ctx, renewEvery)
		defer cancel()
		leads, err = election.Try(ctx, asked)
		return leads, asked.Add(kube.LeaseDuration * 2 / 3), err
	}
	defer os.Remove(c.Metrics)
	for ctx.Err() == nil {
		_ = os.Remove(c.Metrics) // only the leader has the file
		leads, until, err := try()
		if err != nil {
			c.Log.Printf("elect a leader: %v", err)
		}
		if !leads {
			poll.Sleep(ctx, renewEvery/2)
			continue
		}
		term, end := context.WithCancel(ctx)
		expiry := time.AfterFunc(time.Until(until), end)
		stop := poll.Every(renewEvery, func() {
			if leads, until, _ := try(); leads { // otherwise the term expires
				expiry.Reset(time.Until(until))
			}
		})
		c.lead(term)
		stop()
		end()
	}
}

// leader is one term.
type leader struct {
	*Controller
	store volumes.Store
	key   volumes.Key
	nodes *nodes
	jobs  sync.WaitGroup
	wake  chan struct{}
	slots chan struct{}

	mu       sync.Mutex
	running  map[string]bool          // jobs, by name
	finished map[string]time.Time     // the same
	held     map[string]chan struct{} // locks, by name
}

func (c *Controller) lead(ctx context.Context) {
	c.Log.Print("this control plane leads")
	l := &leader{
		Controller: c, store: volumes.Store{API: kube.RetryingAPI{API: c.API}, As: c.As}, wake: make(chan struct{}, 1), slots: make(chan struct{}, parallel),
		running: map[string]bool{}, finished: map[string]time.Time{}, held: map[string]chan struct{}{},
	}
	l.nodes = &nodes{store: l.store, identity: protocol.Identity{CA: c.As.CA, Cert: c.As.Cert, Key: c.As.Key}, port: c.Port, since: time.Now()}
	defer l.jobs.Wait()
	l.jobs.Go(func() { l.watchTasks(ctx) })
	for ctx.Err() == nil {
		if err := l.round(ctx); err != nil && ctx.Err() == nil {
			c.Log.Print(err)
		}
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-time.After(roundEvery):
		}
	}
}

func (l *leader) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

func (l *leader) watchTasks(ctx context.Context) {
	for poll.Sleep(ctx, time.Second) {
		// The rounds find a task without the watch, too, and report why the API does not answer.
		_ = kube.Follow(ctx, l.API, l.As, volumes.TaskPath, func([]kube.Any) { l.wakeUp() }, func(event string, _ kube.Any) {
			if event == "ADDED" {
				l.wakeUp()
			}
		})
	}
}

// round starts the jobs that are due.
func (l *leader) round(ctx context.Context) (err error) {
	if l.key == nil {
		key, err := l.store.Key(ctx)
		if err != nil {
			return fmt.Errorf("read the key: %w", err)
		}
		l.key = key
	}
	asOf := time.Now()
	s, err := volumes.ReadSurvey(l.store.Get(ctx))
	if err != nil {
		return err
	}
	for _, t := range s.Tasks {
		switch {
		case !t.Ended():
			l.start(ctx, "task "+t.Name, asOf, func() error { return l.execute(ctx, t.Name) })
		case time.Since(t.Created) > 7*24*time.Hour: // its command has not waited
			err = errors.Join(err, l.store.DeleteTask(ctx, t.Name))
		}
	}
	return errors.Join(err, l.schedule(ctx, s, asOf), l.writeMetrics(s))
}

// start runs a job, unless one with its name runs, or has run since the survey was read.
func (l *leader) start(ctx context.Context, name string, asOf time.Time, job func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running[name] || l.finished[name].After(asOf) {
		return
	}
	maps.DeleteFunc(l.finished, func(_ string, at time.Time) bool { return at.Before(asOf) })
	l.running[name] = true
	l.jobs.Go(func() {
		err := job()
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.running, name)
		l.finished[name] = time.Now()
		if err == nil {
			l.wakeUp()
		} else if ctx.Err() == nil {
			l.Log.Printf("%s: %v", name, err)
		}
	})
}

// lock waits until no other job holds any of some names, such as those of repositories.
func (l *leader) lock(ctx context.Context, names ...string) (unlock func(), err error) {
	for {
		l.mu.Lock()
		taken := slices.IndexFunc(names, func(name string) bool { return l.held[name] != nil })
		if taken < 0 {
			break
		}
		released := l.held[names[taken]]
		l.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	defer l.mu.Unlock()
	released := make(chan struct{})
	for _, name := range names {
		l.held[name] = released
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, name := range names {
			delete(l.held, name)
		}
		close(released)
	}, nil
}

// slot waits until fewer than parallel jobs have one.
func (l *leader) slot() (release func()) {
	l.slots <- struct{}{}
	return func() { <-l.slots }
}
