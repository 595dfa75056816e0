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

// secondsBesideReleases replaces compileSeconds if Kubernetes is not compiled, and so leaves no packages in the cache.
var secondsBesideReleases = map[string]int{
	"pause": 1, "muster-node": 30, "muster-etcd": 45, "muster-pools": 25, "muster-storage": 25,
	"containerd-shim-muster-v2": 3, "muster-proxier-image": 3, "kube-network-policies": 130,
}

// usualTimes returns how long each job takes on an otherwise idle computer.
func usualTimes(jobs []job, cores int) (times []time.Duration) {
	const usefulCores, perFile = 8, 2 * time.Second
	known := compileSeconds
	if slices.ContainsFunc(jobs, func(j job) bool { return j.recipe.plain == "kubernetes" && j.recipe.downloaded }) {
		known = secondsBesideReleases
	}
	for _, j := range jobs {
		r := j.recipe
		seconds := cmp.Or(known[r.plain], compileSeconds[r.plain], 15)
		if isOptional(r.group) {
			seconds = int(r.diskMiB) / 6
		}
		switch {
		case j.cached:
		case r.downloaded:
			times = append(times, perFile*time.Duration(len(r.release.files)))
		default:
			times = append(times, time.Duration(seconds)*time.Second/time.Duration(min(cores, usefulCores)))
		}
	}
	return times
}

// withEstimates returns a function that adds to each event how far the whole build is, and passes it on.
func withEstimates(jobs []job, report func(Event)) func(Event) {
	usual := usualTimes(jobs, runtime.NumCPU())
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return j.cached })
	begun := time.Now()
	return func(e Event) {
		if i := slices.IndexFunc(jobs, func(j job) bool { return j.recipe.name == e.Artifact }); i >= 0 {
			e.Part, e.Parts = i+1, len(jobs)
			e.Remaining = remaining(usual, i, time.Since(begun)-e.Elapsed, e.Elapsed)
		}
		report(e)
	}
}

// remaining scales the usual times of the jobs from the current one on by the speed so far. The earlier
// jobs have taken before, and the current one elapsed.
func remaining(usual []time.Duration, current int, before, elapsed time.Duration) time.Duration {
	var done, left time.Duration
	for i, takes := range usual {
		if i < current {
			done += takes
		} else {
			left += takes
		}
	}
	const prior = 30 * time.Second // keeps a few short jobs from deciding
	slowness := float64(before+prior) / float64(done+prior)
	// A job that is overdue counts as four fifths done.
	slowness = max(slowness, float64(before+elapsed*5/4)/float64(done+usual[current]+1))
	return max(time.Duration(slowness*float64(left))-elapsed, 0)
}
