// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// hung is a cluster in which nothing but systemctl answers, and on one host not even that.
type hung struct {
	Hosts
	slowness time.Duration
}

func (h hung) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if host != "w-2" && argv[0] == "systemctl" {
		time.Sleep(h.slowness)
		return []byte(strings.Repeat("active\n", len(argv)-2)), nil
	}
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

func (hung) StartPod(ctx context.Context, _ string, _ connectivity.Reservation) (diagnose.Pod, error) {
	<-ctx.Done()
	return diagnose.Pod{}, context.Cause(ctx)
}

func (hung) Await(ctx context.Context, _ string, _ step.Condition) (*step.Event, error) {
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

func twoHosts(t *testing.T) inventory.Inventory {
	t.Helper()
	inv, err := inventory.Parse(strings.NewReader("apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.37.3\nhosts:\n" +
		"- {name: cp-1, address: 10.0.0.1, roles: [control-plane, etcd]}\n- {name: w-2, address: 10.0.0.2, roles: [worker]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	return inv
}

func TestLookEndsAtItsDeadline(t *testing.T) {
	inv := twoHosts(t)
	for slowness, want := range map[time.Duration]time.Duration{0: 27 * time.Second, time.Second: 100 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			st, err := Look(t.Context(), inv, hung{slowness: slowness}, Sources{Deadline: begun.Add(27 * time.Second)})
			if took := time.Since(begun).Round(time.Second); err != nil || st.Healthy || st.Hosts[1].Asked || took != want {
				t.Errorf("after %s, want %s: %v, %v", took, want, st.Problems(), err)
			}
		})
	}
}

// oneDead is hung with an etcd whose answer waits for a dead member.
type oneDead struct{ hung }

func (h oneDead) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	const waitForMember = 4 * time.Second
	if host == "w-2" || !strings.HasSuffix(argv[0], "/muster-etcd") || argv[1] != "members" {
		return h.hung.Run(ctx, host, argv...)
	}
	select {
	case <-time.After(waitForMember):
		return []byte(`{"members": [{"name": "w-2"}, {"name": "x-1", "healthy": true}, {"name": "x-2", "healthy": true}]}`), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func TestADeadHostDoesNotHideEtcd(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(`{apiVersion: muster/v1, cluster: demo, kubernetes: 1.37.3, hosts: [
		{name: w-2, address: 10.0.0.1, roles: [control-plane, etcd]},
		{name: x-1, address: 10.0.0.2, roles: [control-plane, etcd]},
		{name: x-2, address: 10.0.0.3, roles: [control-plane, etcd]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		st, err := Look(t.Context(), inv, oneDead{}, Sources{Deadline: time.Now().Add(27 * time.Second)})
		if err != nil || st.Etcd == nil || len(st.Etcd.Members) != 3 {
			t.Errorf("the members are %+v: %v", st.Etcd, err)
		}
	})
}

// creating is a node whose test pod does not start in time.
type creating struct {
	Hosts
	examiner
	cpuPressure string
}

func (c creating) Run(_ context.Context, _ string, argv ...string) ([]byte, error) {
	if argv[1] != nodePressure {
		return nil, nil
	}
	return []byte("some avg10=" + c.cpuPressure), nil
}

func (creating) CreatePod(context.Context, string, kube.Credentials, string) (diagnose.Pod, error) {
	return diagnose.Pod{Creating: true, Finding: diagnose.Start("the kubelet is still creating the test pod")}, nil
}

func TestTheDeadlineDoesNotFailABusyNode(t *testing.T) {
	inv := inventory.Inventory{Hosts: []inventory.Host{{Name: "w-1", Roles: []inventory.Role{inventory.Worker}}}}
	for cpuPressure, fails := range map[string]bool{"78.00": false, "3.00": true} {
		l := newLook(inv, creating{cpuPressure: cpuPressure})
		l.time, l.writer, l.examined[0].Probes["node"] = newSchedule(time.Now(), 1), "cp-1", nil
		pod, err := l.startPod(t.Context(), 0, &l.status.Hosts[0])
		if err != nil || (severityOf(*pod.Finding) == fault.Error) != fails {
			t.Errorf("with a CPU pressure of %s: %+v, %v", cpuPressure, pod.Finding, err)
		}
	}
}

// stalled is a cluster whose host w-2 does nothing until a moment, and then needs some time to examine itself.
type stalled struct {
	hung
	examiner
	until time.Time
}

func (s stalled) wait(ctx context.Context, host string, work time.Duration) error {
	if host == "w-2" && !poll.Sleep(ctx, max(time.Until(s.until), 0)+work) {
		return context.Cause(ctx)
	}
	return nil
}

func (s stalled) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if argv[0] != "systemctl" {
		return nil, errors.ErrUnsupported
	}
	return []byte(strings.Repeat("active\n", len(argv)-2)), s.wait(ctx, host, 0)
}

func (s stalled) Examine(ctx context.Context, host string) (diagnose.Examination, error) {
	return diagnose.Examination{}, s.wait(ctx, host, 5*time.Second)
}

func (stalled) Facts(context.Context, []string) (map[string]facts.Facts, error) { return nil, nil }

func TestASlowHostIsNotCalledUnreachable(t *testing.T) {
	inv := twoHosts(t)
	for stall, answers := range map[time.Duration]bool{8 * time.Second: true, 15 * time.Second: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			st, err := Look(t.Context(), inv, stalled{until: begun.Add(stall)}, Sources{Deadline: begun.Add(27 * time.Second)})
			if took := time.Since(begun); err != nil || st.Hosts[1].Asked != answers || !answers && took > 28*time.Second {
				t.Errorf("with a stall of %s, after %s: %v, %v", stall, took, st.Problems(), err)
			}
		})
	}
}

func TestARepeatedLookSharesTheTimeOfTheFirst(t *testing.T) {
	for first, suffices := range map[time.Duration]bool{27 * time.Second: true, 100 * time.Second: false, 150 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newSchedule(time.Now().Add(7*time.Second), 0) // after slow logins
			time.Sleep(first)
			rest, got := s.rest()
			if together := first + rest.limit(explaining); got != suffices || together != 6*27*time.Second {
				t.Errorf("after %s, both get %s, which suffices: %t", first, together, got)
			}
		})
	}
}

// squeezed is a cluster whose shims pass their probes only if they have some time.
type squeezed struct {
	stalled
	cpuPressure string
	needs       time.Duration
}

func (s squeezed) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if slices.Contains(argv, nodePressure) {
		return []byte("some avg10=" + s.cpuPressure), nil
	}
	return s.stalled.Run(ctx, host, argv...)
}

func (s squeezed) Examine(ctx context.Context, _ string) (diagnose.Examination, error) {
	probes := diagnose.Probes{templates.ShimService: nil}
	if end, _ := ctx.Deadline(); time.Until(end) < s.needs {
		probes[templates.ShimService] = diagnose.About(templates.ShimService, fault.ServiceFails, "no answer")
	}
	return diagnose.Examination{Probes: probes}, nil
}

func TestProbesOfABusyHostGetMoreTime(t *testing.T) {
	for _, c := range []struct {
		hosts squeezed
		fails bool
	}{
		{squeezed{cpuPressure: "78.00", needs: 15 * time.Second}, false},
		{squeezed{cpuPressure: "3.00", needs: 15 * time.Second}, true},
		{squeezed{cpuPressure: "78.00", needs: time.Hour}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			st, err := Look(t.Context(), twoHosts(t), c.hosts, Sources{Deadline: begun.Add(27 * time.Second)})
			if took := time.Since(begun); err != nil || st.Hosts[1].has(fault.ServiceFails) != c.fails || c.fails && took > 28*time.Second {
				t.Errorf("with a CPU pressure of %s and a probe of %s, after %s: %v, %v", c.hosts.cpuPressure, c.hosts.needs, took, st.Problems(), err)
			}
		})
	}
}

// StartPod does not end in time.
func (creating) StartPod(ctx context.Context, _ string, _ connectivity.Reservation) (diagnose.Pod, error) {
	<-ctx.Done()
	return diagnose.Pod{}, context.Cause(ctx)
}

func TestTheDeadlineDoesNotFailABusyNodeWithoutTheAPI(t *testing.T) {
	inv := inventory.Inventory{Hosts: []inventory.Host{{Name: "w-1", Roles: []inventory.Role{inventory.Worker}}}}
	for cpuPressure, well := range map[string]bool{"78.00": true, "3.00": false} {
		synctest.Test(t, func(t *testing.T) {
			l := newLook(inv, creating{cpuPressure: cpuPressure})
			host := &l.status.Hosts[0]
			l.time, host.Asked = newSchedule(time.Now(), 1), true
			l.start(t.Context(), 0, host)
			if len(host.Findings) != 1 || host.Well() != well {
				t.Errorf("with a CPU pressure of %s: %+v", cpuPressure, host.Findings)
			}
		})
	}
}

func TestTheDeadlineDoesNotFailABusyControlPlane(t *testing.T) {
	silent := diagnose.Idle("kube-scheduler", context.DeadlineExceeded)
	for _, c := range []struct {
		name, cpuPressure string
		deadline          time.Time
		finding           *diagnose.Finding
		fails             bool
	}{
		{"busy", "78.00", time.Now(), silent, false},
		{"not busy", "3.00", time.Now(), silent, true},
		{"no deadline, as in a health gate", "78.00", time.Time{}, silent, true},
		{"the program reports an error", "78.00", time.Now(), diagnose.CannotAct("kube-scheduler", context.Canceled), true},
	} {
		l := newLook(inventory.Inventory{}, creating{cpuPressure: c.cpuPressure})
		l.time = newSchedule(c.deadline, 1)
		probes := diagnose.Probes{ProbeWork: c.finding}
		l.excuseBusy(t.Context(), probes)
		if (severityOf(*probes[ProbeWork]) == fault.Error) != c.fails {
			t.Errorf("%s: %+v", c.name, probes[ProbeWork])
		}
	}
}

// loaded is hung with a CPU pressure, which takes some time to read. It counts the looks.
type loaded struct {
	hung
	cpuPressure string
	reading     time.Duration
	looks       *atomic.Int32
}

func (h loaded) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if host == "cp-1" && slices.Contains(argv, "is-active") {
		h.looks.Add(1)
	}
	if slices.Contains(argv, nodePressure) && poll.Sleep(ctx, h.reading) {
		return []byte("some avg10=" + h.cpuPressure), nil
	}
	return h.hung.Run(ctx, host, argv...)
}

func TestALookIsRepeatedIfAHostHasSlowedDown(t *testing.T) {
	for name, c := range map[string]struct {
		hosts loaded
		looks int32
	}{
		"busy and slow":    {loaded{cpuPressure: "78.00", reading: 2 * time.Second}, 2},
		"busy, but prompt": {loaded{cpuPressure: "78.00", reading: time.Second / 10}, 1},
		"slow, but idle":   {loaded{cpuPressure: "3.00", reading: 2 * time.Second}, 1},
		"hung":             {loaded{cpuPressure: "78.00", reading: time.Hour}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.hosts.looks = new(atomic.Int32)
			begun := time.Now()
			st, err := Look(t.Context(), twoHosts(t), c.hosts, Sources{Deadline: begun.Add(TimeLimit)})
			if took, looks := time.Since(begun), c.hosts.looks.Load(); err != nil || st.Healthy || looks != c.looks || looks == 1 && took > 28*time.Second {
				t.Errorf("%s: %d looks in %s, want %d: %v", name, looks, took, c.looks, err)
			}
		})
	}
}
