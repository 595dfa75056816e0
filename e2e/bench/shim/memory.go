// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// usage is what a contender's processes take.
type usage struct {
	pods      int
	processes int
	threads   int
	files     int
	pss       int64 // bytes of memory, what is shared divided among its users
	kernel    int64 // bytes of page tables and kernel stacks
	cpu       time.Duration
	stats     time.Duration // to ask for the counters of all containers
	asked     time.Duration // CPU time that a pod's counters cost, with what follows
}

// perPod is the memory that one pod costs.
func (u usage) perPod() float64 { return float64(u.pss+u.kernel) / float64(u.pods) / 1e6 }

func podCounts(most int) []int {
	var counts []int
	for _, n := range []int{1, 100} {
		if n <= most {
			counts = append(counts, n)
		}
	}
	return counts
}

// settled is how long shims get to give memory back.
const settled = 35 * time.Second // containerd's own does so every 30

// measureMemory starts pods, and looks at the shims.
func measureMemory(c contender, pods int) (u usage, err error) {
	var containers []*shimtest.Container
	defer func() {
		for _, ct := range containers {
			if endErr := end(ct); err == nil {
				err = endErr
			}
		}
	}()
	for n := range pods {
		started, err := startPod(c, fmt.Sprintf("pod-%d-%d", pods, n))
		if containers = append(containers, started...); err != nil {
			return u, err
		}
	}
	<-time.After(settled)
	u = c.processes()
	u.pods = pods
	if u.stats, err = askAll(containers); err != nil {
		return u, err
	}
	before := c.processes().cpu
	for range looks {
		if err := ask(containers); err != nil {
			return u, err
		}
		<-time.After(lookEvery)
	}
	u.asked = (c.processes().cpu - before) / time.Duration(looks*pods)
	return u, nil
}

const (
	looks     = 5
	lookEvery = 3 * time.Second // shims do some work after a while of quiet
)

// askAll gives the median time to ask all containers for their counters.
func askAll(containers []*shimtest.Container) (time.Duration, error) {
	var times []time.Duration
	for range 5 {
		begun := time.Now()
		if err := ask(containers); err != nil {
			return 0, err
		}
		times = append(times, time.Since(begun))
	}
	return document.Median(times), nil
}

// ask asks one container after the other for its counters, as containerd does
// when the kubelet wants them (plugins/services/tasks/local.go).
func ask(containers []*shimtest.Container) error {
	for _, ct := range containers {
		if err := ct.Call("Stats", &api.ProcessRequest{ID: ct.ID}, &api.StatsResponse{}); err != nil {
			return err
		}
	}
	return nil
}

func begin(all []*shimtest.Container, ct *shimtest.Container) ([]*shimtest.Container, error) {
	if _, err := ct.Create(); err != nil {
		return all, err
	}
	_, err := ct.Begin("")
	return append(all, ct), err
}

func end(ct *shimtest.Container) error {
	if err := ct.Kill("", uint32(unix.SIGKILL)); err != nil {
		return err
	}
	return finish(ct)
}

// processes adds up the contender's processes.
func (c contender) processes() usage {
	var u usage
	for _, dir := range c.Processes() {
		u.processes++
		u.threads += count(dir + "/task/*")
		u.files += count(dir + "/fd/*")
		u.pss += field(dir+"/smaps_rollup", "Pss:")
		u.kernel += field(dir+"/status", "VmPTE:") + int64(count(dir+"/task/*"))*kernelStack
		u.cpu += cpuTime(dir)
	}
	return u
}

// kernelStack is what a thread has in the kernel on x86-64 (THREAD_SIZE).
const kernelStack = 16 << 10

func count(pattern string) int {
	paths, _ := filepath.Glob(pattern)
	return len(paths)
}

// field reads a line like "Pss:  12 kB", in bytes.
func field(path, name string) int64 {
	data, _ := os.ReadFile(path)
	_, after, _ := strings.Cut(string(data), "\n"+name)
	fields := strings.Fields(after)
	if len(fields) == 0 {
		return 0
	}
	n, _ := strconv.ParseInt(fields[0], 10, 64)
	return n << 10
}

// cpuTime adds up the time of the process's threads (Documentation/scheduler/
// sched-stats.rst); that in its stat ticks at 10 ms.
func cpuTime(dir string) time.Duration {
	var sum time.Duration
	threads, _ := filepath.Glob(dir + "/task/*/schedstat")
	for _, path := range threads {
		data, _ := os.ReadFile(path)
		text, _, _ := strings.Cut(string(data), " ")
		n, _ := strconv.ParseInt(text, 10, 64)
		sum += time.Duration(n)
	}
	return sum
}
