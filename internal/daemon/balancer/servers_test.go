// SPDX-License-Identifier: Apache-2.0

package balancer

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// checked are servers whose checks a test makes.
type checked struct {
	*servers
	observe map[string]func(State, string)
	hurried []string // who was asked at once
	stopped []string
}

// newChecked has servers a, b, c, ... with one connection each.
func newChecked(t *testing.T, count int) *checked {
	c := &checked{observe: map[string]func(State, string){}}
	c.servers = newServers(slog.New(slog.NewTextHandler(t.Output(), nil)), func(addr netip.AddrPort, observe func(State, string)) checks {
		c.observe[name(addr)] = observe
		return checks{
			stop: func() { c.stopped = append(c.stopped, name(addr)) },
			now:  func() { c.hurried = append(c.hurried, name(addr)) },
		}
	})
	var all []netip.AddrPort
	for i := range count {
		all = append(all, address(string(rune('a'+i))))
	}
	c.list(fromConfiguration, all)
	c.list(fromAPI, all)
	for _, a := range all {
		c.add(a, &relay{client: &net.TCPConn{}, server: &net.TCPConn{}})
	}
	return c
}

func address(name string) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, name[0] - 'a' + 1}), 6443)
}

func name(addr netip.AddrPort) string { return string(rune('a' + addr.Addr().As4()[3] - 1)) }

// connected names the servers that have connections.
func (c *checked) connected() string {
	var all strings.Builder
	for _, s := range c.status() {
		if s.Connections > 0 {
			all.WriteString(name(s.Address))
		}
	}
	return all.String()
}

// order is that in which servers are tried.
func (c *checked) order() string {
	var all strings.Builder
	var tried []netip.AddrPort
	for addr, ok := c.next(nil); ok; addr, ok = c.next(tried) {
		tried = append(tried, addr)
		all.WriteString(name(addr))
	}
	return all.String()
}

// A script is checks in their order, a second apart: "a=ready b=dead".
func (c *checked) run(script string) {
	for _, word := range strings.Fields(script) {
		who, state, _ := strings.Cut(word, "=")
		time.Sleep(time.Second)
		c.observe[who](State(state), "")
	}
}

func TestWhatIsClosed(t *testing.T) {
	const healthy = "a=ready b=ready c=ready "
	for _, test := range []struct{ what, script, connected string }{
		{"nothing was checked", "", "abc"},
		{"one dies", healthy + "a=dead", "bc"},
		{"one shuts down", healthy + "a=draining b=ready c=ready", "abc"},
		{"one shuts down and is gone", healthy + "a=draining b=ready a=dead", "bc"},
		{"one is ill, and the others have not answered since", healthy + "a=draining a=unready", "abc"},
		{"one is ill, and another is well", healthy + "a=draining b=ready a=unready", "bc"},
		{"one has restarted, and another is well", healthy + "a=dead a=starting", "bc"},
		{"one is ill, and another is found well later", healthy + "a=draining a=unready b=ready a=unready", "bc"},
		{"etcd elects a leader", healthy + "a=draining a=unready b=draining b=unready c=draining a=ready b=ready c=ready", "abc"},
		{"all are out of reach for a moment, one noticed after the other", healthy + "a=dead b=dead c=dead c=ready a=ready b=ready", "c"},
		{"etcd loses its quorum", healthy + "a=draining b=draining c=draining a=unready b=unready c=unready", "abc"},
		{"all are dead, and one returns", "a=dead b=dead c=dead b=ready a=dead c=dead", "b"},
		{"the last one that is ready dies", healthy + "b=dead c=dead a=dead", "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChecked(t, 3)
			c.run(test.script)
			if got := c.connected(); got != test.connected {
				t.Errorf("%s: %s have connections, want %s", test.what, got, test.connected)
			}
		})
	}
}

func TestWhoIsTriedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecked(t, 6)
		c.run("a=dead b=unready c=draining d=ready e=ready") // f was not checked yet
		c.list(fromAPI, []netip.AddrPort{address("a"), address("b"), address("c"), address("d"), address("f")})
		c.add(address("f"), &relay{})
		if got, want := c.order(), "dfecba"; got != want {
			t.Errorf("the order is %s, want %s", got, want)
		}
		c.doubt(address("d"))
		if got := c.order(); got[0] != 'f' || fmt.Sprint(c.hurried[len(c.hurried)-1]) != "d" {
			t.Errorf("after d has ended a connection the order is %s, and %s were asked", got, c.hurried)
		}
		c.run("d=ready")
		if got, want := c.order(), "dfecba"; got != want {
			t.Errorf("after the next check the order is %s, want %s", got, want)
		}
	})
}

// A client that comes while the only server restarts waits until that can answer.
func TestClientsWaitForAStart(t *testing.T) {
	for _, test := range []struct {
		what, before, during string
		wait                 time.Duration
	}{
		{"it is ready", "a=ready", "", 0},
		{"it was not checked yet", "", "", 0},
		{"it starts", "a=dead a=starting", "a=starting a=starting a=ready", 3 * time.Second},
		{"it starts, and was dead at the last check", "a=dead", "a=starting a=ready", 2 * time.Second},
		{"it is dead", "a=dead", "a=dead a=ready", time.Second},
		{"it was ready before it ended", "a=ready a=dead", "a=dead a=dead a=ready", 3 * time.Second},
		{"it does not return", "a=ready a=dead", strings.Repeat("a=dead ", 100), startTimeout},
		{"it ended a while ago", "a=ready" + strings.Repeat(" a=dead", 62), "a=dead a=ready", time.Second},
		{"it starts again and again", "a=ready a=dead", strings.Repeat("a=starting a=dead ", 50), startTimeout},
		{"it fails after it began to start", "a=starting", "a=unready", time.Second},
		{"another is ready", "a=dead a=starting b=ready", "", 0},
		{"another becomes ready", "b=dead a=starting", "b=ready", time.Second},
		{"it starts for too long", "a=starting", strings.Repeat("a=starting ", 100), startTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChecked(t, 1+strings.Count(test.before, "b="))
			c.run(test.before)
			begun := time.Now()
			waited := make(chan time.Duration, 1)
			go func() {
				c.awaitStart(t.Context())
				waited <- time.Since(begun)
			}()
			synctest.Wait()
			c.run(test.during)
			if got := <-waited; got != test.wait {
				t.Errorf("%s: a client waited %s, want %s", test.what, got, test.wait)
			}
		})
	}
}

// The others are asked at once when one changes, and not while it stays the same.
func TestOthersAreAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecked(t, 2)
		c.run("a=ready b=ready")
		if c.hurried != nil {
			t.Errorf("%s were asked", c.hurried)
		}
		c.run("a=draining a=unready a=unready a=unready a=ready a=ready")
		if got := fmt.Sprint(c.hurried); got != "[b b b]" {
			t.Errorf("%s were asked", got)
		}
	})
}

func TestServersAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecked(t, 3)
		only := []netip.AddrPort{address("c")}
		if c.list(fromAPI, nil) || !c.list(fromAPI, only) || c.list(fromAPI, only) {
			t.Error("an empty list or a repeated one is a change, or a new one is not")
		}
		c.list(fromConfiguration, only)
		time.Sleep(former)
		c.forget()
		if got := c.order(); len(got) != 3 {
			t.Errorf("after %s only %s are known", former, got)
		}
		c.run("c=ready a=dead")
		c.forget()
		if got := fmt.Sprint(c.order(), c.stopped); got != "cb[a]" {
			t.Errorf("left are %s, want c and b, which has a connection", got)
		}
	})
}

// A server that shuts down refuses new connections while it completes the requests of the others.
func TestConnectionsOutliveThePort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecked(t, 2)
		c.observe["b"](Ready, "")
		c.observe["a"](Draining, shutsDown)
		c.refused(address("a"))
		if got := c.connected(); got != "ab" {
			t.Errorf("%q have connections", got)
		}
		time.Sleep(drainTime)
		c.observe["a"](Dead, "the connection times out")
		if got := c.connected(); got != "b" {
			t.Errorf("%q have connections after %s", got, drainTime)
		}
	})
}

func TestOneSlowAnswerOfEtcdClosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecked(t, 2)
		c.run("a=ready b=ready a=draining")
		for second, want := range []string{"ab", "ab", "b"} {
			c.run("b=ready")
			c.observe["a"](Unready, "/readyz: 500 etcd-readiness")
			if got := c.connected(); got != want {
				t.Errorf("after %d s, %s have connections, want %s", second+1, got, want)
			}
		}
	})
}
