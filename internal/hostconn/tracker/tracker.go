// SPDX-License-Identifier: Apache-2.0

// Package tracker decides where each host gets a blob from: from the operator, or from a
// host that has it. It has no clock, no connections and no goroutines.
//
// All that hosts report may be false. The caller ends each transfer between hosts within a
// deadline; one bad host can then delay others by a few deadlines, and cannot exclude another host.
package tracker

import "slices"

const (
	// Seeds is how many hosts at a time get a blob from the operator, or from outside of a rack,
	// zone or region that has no source yet. With only one, a slow host would delay all others.
	Seeds = 2
	// FanOut is how many hosts one host serves at a time.
	FanOut = 4
	// strikes is the number of other hosts with which transfers have to fail before a host is
	// excluded. After one failure it is unknown which side has caused it.
	strikes = 2
	// hopeless is the number of excluded sources from which the network is the likely cause.
	hopeless = 3
)

// Place is where a host is; each part is within the one before, and may be empty.
type Place struct{ Region, Zone, Rack string }

// area is a rack, a zone, a region or everywhere.
type area struct {
	depth int
	Place
}

// areas returns those that contain a place, from the smallest.
func (p Place) areas() [4]area {
	return [4]area{{3, p}, {2, Place{p.Region, p.Zone, ""}}, {1, Place{Region: p.Region}}, {}}
}

// Want is a host's request for a blob.
type Want struct {
	ID         int // chosen by the caller, unique
	Host, Blob string
}

// Kind is how a host gets a blob.
type Kind string

// Kinds of a Transfer. The caller must call End for those of the kinds Peer and Seed.
const (
	Peer   Kind = "peer"   // from Transfer.Source; the host then serves it
	Seed   Kind = "seed"   // from the operator; the host then serves it
	Direct Kind = "direct" // from the operator, only for the host itself
	Held   Kind = "held"   // the host has it already
)

// Transfer is the answer to a Want.
type Transfer struct {
	Want
	Kind   Kind
	Source string
}

// Outcome is how a transfer has ended.
type Outcome int

// Outcomes of a Transfer.
const (
	Done           Outcome = iota
	Failed                 // because of either host, or of the network between them
	SourceFailed           // the source has not answered the operator
	ReceiverFailed         // the receiver has reported a fault of its own, or has not answered
	Cancelled              // the receiver no longer needs the blob
)

type host struct {
	name      string
	place     Place
	has       map[string]bool
	serving   int  // transfers
	receiving bool // one blob at a time, so that a host cannot occupy a source
	served    bool // another host has received a blob from it
	accusers  int  // receivers whose transfers from it have failed
	failed    []*host
	dropped   bool // it is no source
	isolated  bool // it gets everything from the operator
}

// shelf names the sources of one blob in one area.
type shelf struct {
	blob string
	area area
}

// Tracker is the state of the transfers of one run. It is not safe for concurrent use.
type Tracker struct {
	hosts    map[string]*host
	sources  map[shelf][]*host
	arriving map[shelf]int // transfers under way
	waiting  []Want
	// dropped and proven count the sources that are excluded, and the others that have served a blob.
	dropped, proven int
	off             bool
}

// New returns a tracker for hosts, by name. Its methods accept no other names.
func New(places map[string]Place) *Tracker {
	t := &Tracker{hosts: make(map[string]*host, len(places)), sources: map[shelf][]*host{}, arriving: map[shelf]int{}}
	for name, place := range places {
		t.hosts[name] = &host{name: name, place: place, has: map[string]bool{}}
	}
	return t
}

// Off reports whether so many sources have failed that all further transfers are Direct or Held.
func (t *Tracker) Off() bool { return t.off }

// Has records that a host has a blob.
func (t *Tracker) Has(name, blob string) {
	h := t.hosts[name]
	if h.has[blob] {
		return
	}
	h.has[blob] = true
	if h.dropped {
		return
	}
	for _, a := range h.place.areas() {
		t.sources[shelf{blob, a}] = append(t.sources[shelf{blob, a}], h)
	}
}

// Drop excludes a host as a source. It still receives from others.
func (t *Tracker) Drop(name string) {
	h := t.hosts[name]
	if h.dropped {
		return
	}
	h.dropped = true
	for blob := range h.has {
		for _, a := range h.place.areas() {
			t.sources[shelf{blob, a}] = slices.DeleteFunc(t.sources[shelf{blob, a}], func(s *host) bool { return s == h })
		}
	}
	t.dropped++
	if h.served {
		t.proven--
	}
	t.off = t.off || t.dropped >= hopeless && t.dropped > t.proven
}

// Add queues a request, which a later call of Next answers.
func (t *Tracker) Add(w Want) { t.waiting = append(t.waiting, w) }

// Withdraw removes a request, and reports whether it was still waiting.
func (t *Tracker) Withdraw(w Want) bool {
	before := len(t.waiting)
	t.waiting = slices.DeleteFunc(t.waiting, func(other Want) bool { return other == w })
	return len(t.waiting) < before
}

// End records the outcome of a transfer. After a failure the caller adds the request again.
func (t *Tracker) End(tr Transfer, outcome Outcome) {
	receiver, source := t.hosts[tr.Host], t.hosts[tr.Source]
	t.receive(receiver, tr.Blob, -1)
	if outcome == Done {
		t.Has(tr.Host, tr.Blob)
	}
	if tr.Kind == Seed {
		receiver.isolated = receiver.isolated || outcome != Done && outcome != Cancelled
		return
	}
	source.serving--
	switch outcome {
	case Done:
		if !source.served && !source.dropped {
			t.proven++
		}
		source.served = true
	case Failed:
		receiver.failed = append(receiver.failed, source)
		receiver.isolated = len(receiver.failed) >= strikes
		if source.accusers++; source.accusers >= strikes {
			t.Drop(source.name)
		}
	case SourceFailed:
		t.Drop(source.name)
	case ReceiverFailed:
		receiver.isolated = true
	case Cancelled:
	}
}

// Next returns the transfers that can begin now, in the order of their requests. A request
// waits only while a transfer is under way.
func (t *Tracker) Next() []Transfer {
	var begun []Transfer
	busy := map[shelf]bool{}
	t.waiting = slices.DeleteFunc(t.waiting, func(w Want) bool {
		tr, ok := t.begin(w, busy)
		if ok {
			begun = append(begun, tr)
		}
		return ok
	})
	return begun
}

// begin starts the transfer for a request, unless it has to wait. busy has the shelves that are
// known to have no free source, which keeps Next linear in the number of requests.
func (t *Tracker) begin(w Want, busy map[shelf]bool) (tr Transfer, ok bool) {
	h := t.hosts[w.Host]
	switch {
	case h.has[w.Blob]:
		return Transfer{Want: w, Kind: Held}, true
	case t.off || h.isolated:
		return Transfer{Want: w, Kind: Direct}, true
	case h.receiving:
		return tr, false
	}
	// The nearest source is awaited even if others are free: links between racks are shared by many hosts.
	for _, a := range h.place.areas() {
		near := shelf{w.Blob, a}
		if slices.ContainsFunc(t.sources[near], func(s *host) bool { return !slices.Contains(h.failed, s) }) {
			return t.beginFrom(near, w, busy)
		}
		if t.arriving[near] >= Seeds {
			return tr, false
		}
	}
	if h.dropped {
		return Transfer{Want: w, Kind: Direct}, true
	}
	t.receive(h, w.Blob, 1)
	return Transfer{Want: w, Kind: Seed}, true
}

func (t *Tracker) beginFrom(near shelf, w Want, busy map[shelf]bool) (tr Transfer, ok bool) {
	if busy[near] {
		return tr, false
	}
	h := t.hosts[w.Host]
	source := idlest(t.sources[near], h.failed)
	if source == nil {
		busy[near] = len(h.failed) == 0
		return tr, false
	}
	source.serving++
	t.receive(h, w.Blob, 1)
	return Transfer{Want: w, Kind: Peer, Source: source.name}, true
}

// receive records that a transfer to a host begins (1) or ends (-1).
func (t *Tracker) receive(h *host, blob string, change int) {
	h.receiving = change > 0
	for _, a := range h.place.areas() {
		t.arriving[shelf{blob, a}] += change
	}
}

// idlest returns the source with the fewest transfers, or nil if all are busy. Of equal ones it
// returns the newest, so that hosts of a running cluster serve little.
func idlest(sources, except []*host) *host {
	var best *host
	for _, s := range slices.Backward(sources) {
		if s.serving < FanOut && (best == nil || s.serving < best.serving) && !slices.Contains(except, s) {
			best = s
		}
		if best != nil && best.serving == 0 {
			break // none is idler, and there may be thousands
		}
	}
	return best
}
