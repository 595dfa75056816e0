// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// EventKind is the kind of an Event.
type EventKind int

// Kinds of events. Later releases may add more.
const (
	EventNote       EventKind = iota // what happens next, or is good to know
	EventWarning                     // what a person should read
	EventProgress                    // what is waited for, or the end of that
	EventAchieved                    // a part of the result
	EventKeyCreated                  // a new key for backups, of which a person has to keep a copy
	EventFindings                    // Findings that do not stop the workflow
	EventRunStarted                  // the hosts of Plan are connected
	EventTask                        // Task is the progress of that run
	EventHostEnded                   // the host in Text has ended its step after an interruption
	EventRunEnded
	EventGate // what the health gate does during a run
)

// Event is the progress of a workflow.
type Event struct {
	Kind     EventKind
	Text     string // for people; it may change between releases
	Findings []preflight.Finding
	Plan     plan.Plan
	Task     plan.Event
}

func (c *Cluster) send(e Event) {
	switch {
	case c.Options.Events != nil:
		c.Options.Events(e)
	case e.Kind != EventWarning && e.Kind != EventKeyCreated:
	case c.Pool != nil && c.Pool.SSH.Logf != nil:
		c.Pool.SSH.Logf("warning: %s", e.Text)
	default:
		log.Print("warning: " + e.Text)
	}
}

func (c *Cluster) sendAll(events []Event) {
	for _, e := range events {
		c.send(e)
	}
}

// emit sends a text, unless it is empty.
func (c *Cluster) emit(kind EventKind, text string) {
	if text != "" {
		c.send(Event{Kind: kind, Text: text})
	}
}

func (c *Cluster) note(text string) { c.emit(EventNote, text) }
func (c *Cluster) warn(text string) { c.emit(EventWarning, text) }

func (c *Cluster) found(findings []preflight.Finding) {
	if len(findings) > 0 {
		c.send(Event{Kind: EventFindings, Findings: findings})
	}
}

// watchPool reports the hosts that have not answered yet, and those that are getting muster-node.
func (c *Cluster) watchPool() (stop func()) {
	p := c.Pool
	stopSilent := c.watch("waiting for %s to answer", func() []string {
		pending, installing := p.Pending(), p.Installing()
		return slices.DeleteFunc(pending, func(name string) bool {
			_, is := slices.BinarySearch(installing, name)
			return is
		})
	})
	stopInstalling := c.watch("copying muster-node to %s", p.Installing)
	return func() {
		stopSilent()
		stopInstalling()
	}
}

// watch reports pending hosts after 10 seconds, and then every 30, until stop is called.
func (c *Cluster) watch(format string, pending func() []string) (stop func()) {
	events, seconds := c.Options.Events, 0
	return poll.Every(time.Second, func() {
		hosts := pending()
		if seconds++; len(hosts) == 0 {
			seconds = 0
		} else if seconds%30 == 10 && events != nil {
			events(Event{Kind: EventProgress, Text: fmt.Sprintf(format, prose.ShortList(hosts))})
		}
	})
}
