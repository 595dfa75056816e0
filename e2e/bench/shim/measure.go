// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// result is what was found of one contender.
type result struct {
	name   string
	phases map[string][]time.Duration
	// favored are the phases with the mount option favordynmods, which the service
	// sets where muster installs it.
	favored map[string][]time.Duration
	starts  map[int][]time.Duration // by the number of pods
	// rates and outputCPU have one throughput for each round.
	rates     []float64
	outputCPU []time.Duration
	memory    []usage // for each of podCounts
}

func newResults(all []contender) []result {
	results := make([]result, len(all))
	for i, c := range all {
		results[i] = result{name: c.name, phases: map[string][]time.Duration{}, favored: map[string][]time.Duration{}, starts: map[int][]time.Duration{}}
	}
	return results
}

// measure lets the contenders take turns, so that whatever else this computer
// does meets all of them.
func measure(ctx context.Context, o options, all []contender, log io.Writer) ([]result, error) {
	results := newResults(all)
	before, err := cgroup.FavorDynmods(false)
	if err == nil {
		err = lives(ctx, o, all, "serial", func(i int) map[string][]time.Duration { return results[i].phases })
	}
	if err == nil {
		err = measureStarts(o, all, results)
	}
	if err == nil {
		_, err = cgroup.FavorDynmods(true)
	}
	if err == nil {
		err = lives(ctx, o, all, "favored", func(i int) map[string][]time.Duration { return results[i].favored })
	}
	_, restore := cgroup.FavorDynmods(before)
	if err := errors.Join(err, restore); err != nil {
		return nil, err
	}
	fmt.Fprintln(log, "phases measured")
	if err := measureOutput(ctx, all, results); err != nil {
		return nil, err
	}
	fmt.Fprintln(log, "output measured")
	for i, c := range all {
		for _, pods := range podCounts(o.pods) {
			u, err := measureMemory(c, pods)
			if err != nil {
				return nil, fmt.Errorf("%s: %d pods: %w", c.name, pods, err)
			}
			results[i].memory = append(results[i].memory, u)
			fmt.Fprintf(log, "%s: %d pods measured\n", c.name, pods)
		}
	}
	return results, nil
}

// lives takes containers of each contender through their lives, in turn.
func lives(ctx context.Context, o options, all []contender, name string, times func(contender int) map[string][]time.Duration) error {
	for n := range o.rounds {
		for i, c := range all {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := life(c, fmt.Sprintf("%s-%d", name, n), times(i)); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	return nil
}

// stopwatch notes how long each step of several took.
type stopwatch struct {
	times map[string][]time.Duration
	err   error
}

func (s *stopwatch) step(name string, do func() error) {
	if s.err != nil {
		return
	}
	begun := time.Now()
	if err := do(); err != nil {
		s.err = fmt.Errorf("%s: %w", name, err)
		return
	}
	s.times[name] = append(s.times[name], time.Since(begun))
}

// The phases of a container's life, in the order of the report.
const (
	phaseShim   = "start the shim"
	phaseCreate = "create"
	phaseAlone  = "the runtime's `create`, without a shim"
	phaseStart  = "start"
	phaseExec   = "exec of `true`, to its removal"
	phaseBare   = "the runtime's `exec` of it, without a shim"
	phaseState  = "state"
	phasePids   = "pids"
	phaseStats  = "stats"
	phaseKill   = "kill"
	phaseDelete = "delete"
)

var phases = []string{phaseShim, phaseCreate, phaseAlone, phaseStart, phaseExec, phaseBare, phaseState, phasePids, phaseStats, phaseKill, phaseDelete}

// life takes a container through its life.
func life(c contender, id string, times map[string][]time.Duration) error {
	s := stopwatch{times: times}
	var ct *shimtest.Container
	s.step(phaseShim, func() (err error) {
		ct, err = c.Start(shimtest.Spec{ID: id, Args: []string{"sleep", "1000"}})
		return err
	})
	s.step(phaseCreate, func() error { _, err := ct.Create(); return err })
	s.step(phaseStart, func() error { _, err := ct.Begin(""); return err })
	s.step(phaseExec, func() error {
		if err := ct.Exec("one", "", "true"); err != nil {
			return err
		}
		if _, err := ct.Begin("one"); err != nil {
			return err
		}
		if _, err := ct.Wait("one"); err != nil {
			return err
		}
		_, err := ct.Delete("one")
		return err
	})
	s.step(phaseBare, func() error { return c.exec(id) })
	if s.err == nil {
		var took time.Duration
		took, s.err = c.create(ct)
		times[phaseAlone] = append(times[phaseAlone], took)
	}
	s.step(phaseState, func() error { _, err := ct.State(""); return err })
	s.step(phasePids, func() error { return ct.Call("Pids", &api.ProcessRequest{ID: id}, &api.PidsResponse{}) })
	s.step(phaseStats, func() error { return ct.Call("Stats", &api.ProcessRequest{ID: id}, &api.StatsResponse{}) })
	s.step(phaseKill, func() error { return ct.Kill("", uint32(unix.SIGKILL)) })
	s.step("wait", func() error { _, err := ct.Wait(""); return err })
	s.step(phaseDelete, func() error { _, err := ct.Delete(""); return err })
	s.step("shutdown", func() error { return shutdown(ct) })
	return s.err
}

// finish waits for a container's end, and removes it with its shim.
func finish(ct *shimtest.Container) error {
	if _, err := ct.Wait(""); err != nil {
		return err
	}
	if _, err := ct.Delete(""); err != nil {
		return err
	}
	return shutdown(ct)
}

// shutdown ends a shim without containers. Containerd's own may end before it
// has answered.
func shutdown(ct *shimtest.Container) error {
	defer ct.Disconnect()
	err := ct.Call("Shutdown", &api.Empty{}, &api.Empty{})
	var refused *api.Status
	if errors.As(err, &refused) {
		return err
	}
	return nil
}

// throughput is how fast a shim passes on output.
type throughput struct {
	rate float64       // MB/s
	cpu  time.Duration // of the shim's processes, for all of it
}

// much is how many bytes a container writes.
const much = 1 << 30

// outputRounds is how often each shim does that, in turn.
const outputRounds = 5

// measureOutput fills result.rates and result.outputCPU.
func measureOutput(ctx context.Context, all []contender, results []result) error {
	for round := range outputRounds {
		for i, c := range all {
			if err := ctx.Err(); err != nil {
				return err
			}
			t, err := writeMuch(c, fmt.Sprint("much-", round))
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			results[i].rates, results[i].outputCPU = append(results[i].rates, t.rate), append(results[i].outputCPU, t.cpu)
		}
	}
	return nil
}

func writeMuch(c contender, id string) (throughput, error) {
	path, errors := filepath.Join(c.Dir, id), filepath.Join(c.Dir, id+".errors")
	// Containerd's own shim wants both.
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return throughput{}, err
	}
	if err := shimtest.Fifo(errors); err != nil {
		return throughput{}, err
	}
	read := make(chan error, 1)
	go func() {
		f, err := os.Open(path)
		if err == nil {
			_, err = io.Copy(io.Discard, f)
			f.Close()
		}
		read <- err
	}()
	ct, err := c.Start(shimtest.Spec{ID: id, Args: []string{"head", "-c", fmt.Sprint(much), "/dev/zero"}, Stdout: path, Stderr: errors})
	if err != nil {
		return throughput{}, err
	}
	if _, err := ct.Create(); err != nil {
		return throughput{}, err
	}
	before := c.processes()
	begun := time.Now()
	if _, err := ct.Begin(""); err != nil {
		return throughput{}, err
	}
	if err := <-read; err != nil {
		return throughput{}, err
	}
	took := time.Since(begun)
	t := throughput{rate: much / 1e6 / took.Seconds(), cpu: c.processes().cpu - before.cpu}
	return t, finish(ct)
}
