// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"runtime"
	"slices"
	"time"
)

// compileSeconds is the processor time of artifacts that are built in their order from an empty
// cache (Xeon, 2.0 GHz). Others of the groups core and test take little, as they share packages with these.
var compileSeconds = map[string]int{"kubernetes": 1300, "containerd": 140, "coredns": 70, "runc": 50, "cni-plugins": 60, "agnhost": 40, "muster-etcd": 60}

// usualTime is how long a recipe takes on an otherwise idle computer.
func (r recipe) usualTime() time.Duration {
	seconds := cmp.Or(compileSeconds[r.plain], 15)
	switch {
	case r.downloaded:
		return 5 * time.Second * time.Duration(len(r.release.files))
	case isOptional(r.group):
		seconds = int(r.diskMiB) / 6
	}
	const usefulCores = 8
	return time.Duration(seconds) * time.Second / time.Duration(min(runtime.NumCPU(), usefulCores))
}

// withEstimates returns a function that adds to each event how far the whole build is, and passes it on.
func withEstimates(jobs []job, report func(Event)) func(Event) {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return j.cached })
	begun := time.Now()
	return func(e Event) {
		if i := slices.IndexFunc(jobs, func(j job) bool { return j.recipe.name == e.Artifact }); i >= 0 {
			e.Part, e.Parts = i+1, len(jobs)
			e.Remaining = remaining(jobs, i, time.Since(begun)-e.Elapsed, e.Elapsed)
		}
		report(e)
	}
}

// remaining scales the usual time of the jobs from the current one on by the speed so far. The earlier
// jobs have taken before, and the current one elapsed.
func remaining(jobs []job, current int, before, elapsed time.Duration) time.Duration {
	var done, left time.Duration
	for i, j := range jobs {
		if i < current {
			done += j.recipe.usualTime()
		} else {
			left += j.recipe.usualTime()
		}
	}
	const prior = 30 * time.Second // keeps a few short jobs from deciding
	slowness := float64(before+prior) / float64(done+prior)
	// A job that is overdue counts as four fifths done.
	slowness = max(slowness, float64(before+elapsed*5/4)/float64(done+jobs[current].recipe.usualTime()+1))
	return max(time.Duration(slowness*float64(left))-elapsed, 0)
}
