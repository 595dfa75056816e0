// SPDX-License-Identifier: Apache-2.0

package membership_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

const most = 5 // machines

// possible answers by trying everything whether a world can be made right.
type possible map[string]bool

func (p possible) from(w world) bool {
	key := w.key()
	if answer, known := p[key]; known {
		return answer
	}
	answer := w.right() && w.quorate()
	for _, next := range w.moves() {
		answer = answer || p.from(next)
	}
	p[key] = answer
	return answer
}

// worlds calls do with every combination of 1 to most machines.
func worlds(do func(world)) {
	kinds := machines()
	var grow func(w world, from int)
	grow = func(w world, from int) {
		if len(w) > 0 {
			do(w)
		}
		for i := from; i < len(kinds) && len(w) < most; i++ {
			grow(append(slices.Clone(w), kinds[i]), i)
		}
	}
	grow(nil, 0)
}

// walk takes the steps of Next until the end.
func walk(t *testing.T, w world) (world, error) {
	t.Helper()
	first := w
	for range 6 * most {
		step, err := membership.Next(w.observe())
		if err != nil {
			var refusal membership.Refusal
			if !errors.As(err, &refusal) || len(refusal) < 20 {
				t.Fatalf("%+v: %v", first, err)
			}
			return w, err
		}
		if step.Kind == membership.Done {
			return w, nil
		}
		next, allowed := w.moves()[step.String()]
		if !allowed {
			t.Fatalf("%+v: %q is not safe in %+v", first, step, w)
		}
		w = next
	}
	t.Fatalf("%+v: no end", first)
	return nil, nil
}

func TestEveryCombinationEndsAsItCan(t *testing.T) {
	p, count, reached := possible{}, 0, 0
	worlds(func(w world) {
		count++
		end, err := walk(t, w)
		if can := p.from(w); can != (err == nil) {
			t.Fatalf("%+v: can be made right: %t, but the steps end with %v", w, can, err)
		}
		if err == nil && !end.right() {
			t.Fatalf("%+v ends as %+v", w, end)
		}
		if err == nil {
			reached++
		}
	})
	t.Logf("%d combinations, %d end as wanted", count, reached)
	if count < 10_000 || reached < 1000 {
		t.Error("too few combinations")
	}
}

// FuzzNext lets members die and return between the steps.
func FuzzNext(f *testing.F) {
	f.Add([]byte{3, 3, 3, 1}, []byte{0, 1, 2})
	f.Add([]byte{8, 5, 3, 12, 1}, []byte{9, 1, 0, 0, 7})
	f.Fuzz(func(t *testing.T, places, events []byte) {
		kinds := machines()
		var w world
		for _, b := range places[:min(len(places), most)] {
			w = append(w, kinds[int(b)%len(kinds)])
		}
		if len(w) == 0 {
			return
		}
		for _, e := range events {
			step, err := membership.Next(w.observe())
			if err == nil && step.Kind != membership.Done {
				next, allowed := w.moves()[step.String()]
				if !allowed {
					t.Fatalf("%q is not safe in %+v", step, w)
				}
				w = next
			}
			i := int(e) % len(w)
			if m := w[i]; m.entry != none && m.started && m.disk != empty {
				m.up = !m.up
				w = w.as(i, m)
			}
		}
		_, _ = walk(t, w) // which checks each step; a refusal is an answer too
	})
}

func member(name string, healthy bool) etcd.Member {
	return etcd.Member{ID: name, Name: name, PeerURLs: []string{"https://" + name + ":2380"}, ClientURLs: []string{"https://" + name + ":2379"}, Healthy: healthy}
}

func host(name string, empty bool) membership.Host {
	return membership.Host{Name: name, PeerURL: "https://" + name + ":2380", Empty: empty}
}

func TestSentences(t *testing.T) {
	one, two, three := member("cp-1", true), member("cp-2", true), member("cp-3", false)
	all := []membership.Host{host("cp-1", false), host("cp-2", false), host("cp-3", false)}
	for name, test := range map[string]struct {
		members []etcd.Member
		hosts   []membership.Host
		want    string
	}{
		"nothing to do": {[]etcd.Member{one, two}, all[:2], "done"},
		"no quorum": {[]etcd.Member{one, member("cp-2", false), three}, all,
			"3 voting members, 2 do not answer, and 2 are needed for a quorum; start cp-2 or cp-3 first"},
		"quorum lost for good": {[]etcd.Member{one, member("cp-2", false)}, []membership.Host{host("cp-1", false), host("cp-2", true)},
			"2 voting members, 1 does not answer, and 1 of them lost their data: the quorum cannot return; restore a backup"},
		"shrink with one down": {[]etcd.Member{one, two, three}, []membership.Host{all[0], all[2]},
			"3 voting members, 1 does not answer: removing cp-2 would leave 1 of 2, which is no quorum; start cp-3 first"},
		"grow with one down": {[]etcd.Member{one, two, three}, append(slices.Clone(all), host("cp-4", true)),
			"3 voting members, 1 does not answer: with cp-4, 3 of 4 would have to answer; start cp-3 first"},
		"the last one": {[]etcd.Member{one}, nil, "cp-1 is the only voting member: add another one first"},
		"replace":      {[]etcd.Member{one}, []membership.Host{host("cp-9", true)}, "add cp-9"},
		"lost disk":    {[]etcd.Member{one, two, three}, []membership.Host{all[0], all[1], host("cp-3", true)}, "remove cp-3"},
		"returned":     {[]etcd.Member{one, two}, all, "rejoin cp-3"},
		"new address": {[]etcd.Member{one, two, three, {ID: "4", PeerURLs: []string{"https://new:2380"}, Learner: true}},
			[]membership.Host{all[0], all[1], {Name: "cp-3", PeerURL: "https://new:2380", Empty: true}}, "start cp-3"},
	} {
		step, err := membership.Next(test.members, test.hosts)
		got := step.String()
		if err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		}
	}
}

func TestTolerates(t *testing.T) {
	up, down := member("a", true), member("b", false)
	learner := member("c", true)
	learner.Learner = true
	for _, test := range []struct {
		members []etcd.Member
		want    int
	}{
		{[]etcd.Member{up}, 0}, {[]etcd.Member{up, up}, 0}, {[]etcd.Member{up, up, up}, 1}, {[]etcd.Member{up, up, up, learner}, 1},
		{[]etcd.Member{up, up, down}, 0}, {[]etcd.Member{up, down, down}, -1}, {[]etcd.Member{up, down, down, down, down}, -1},
		{[]etcd.Member{up, up, up, up, up}, 2},
	} {
		if got := membership.Tolerates(test.members); got != test.want {
			t.Errorf("%+v: got %d, want %d", test.members, got, test.want)
		}
	}
}

func TestZones(t *testing.T) {
	three := []etcd.Member{member("1", true), member("2", true), member("3", true)}
	for name, test := range map[string]struct {
		members []etcd.Member
		zones   map[string]string
		want    string
	}{
		"one zone":     {three, map[string]string{"1": "zone a", "2": "zone a", "3": "zone a"}, ""},
		"no zones":     {three, nil, ""},
		"three zones":  {three, map[string]string{"1": "zone a", "2": "zone b", "3": "zone c"}, ""},
		"two in one":   {three, map[string]string{"1": "zone a", "2": "zone a", "3": "zone b"}, "losing zone a would lose the quorum: 1 of 3 voting members would answer, and 2 are needed"},
		"one down now": {[]etcd.Member{three[0], three[1], member("3", false)}, map[string]string{"1": "zone a", "2": "zone b", "3": "zone c"}, "losing zone a would lose the quorum: 1 of 3 voting members would answer, and 2 are needed\nlosing zone b would lose the quorum: 1 of 3 voting members would answer, and 2 are needed"},
	} {
		if got := strings.Join(membership.Zones(test.members, test.zones), "\n"); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
