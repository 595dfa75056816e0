// SPDX-License-Identifier: Apache-2.0

// Package upgrade has what must be known before Kubernetes is upgraded: whether the version
// skew policy allows it, which clients use APIs that the new version lacks, and what is
// interrupted while nodes are drained.
//
// Its functions are pure. What they need is read by package pool (APIUse) and from the API
// (workload.Read, VersionPath).
package upgrade

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// Program is a program of Kubernetes that the version skew policy has a rule for.
type Program string

// Programs of a cluster. kube-proxy, where a cluster has it, is the same file as the kubelet.
const (
	APIServer         Program = "kube-apiserver"
	ControllerManager Program = "kube-controller-manager"
	Scheduler         Program = "kube-scheduler"
	Kubelet           Program = "kubelet"
)

// mayLag is how many minor versions a program may be older than the API servers that it
// connects to, and an API server older than the newest one
// (https://kubernetes.io/releases/version-skew-policy/). None may be newer.
var mayLag = map[Program]int{APIServer: 1, ControllerManager: 1, Scheduler: 1, Kubelet: 3}

// Component is a program that runs on a host.
type Component struct {
	Host    string
	Program Program
	Version string // such as 1.36.3 or v1.36.3
}

func (c Component) String() string {
	return fmt.Sprintf("%s on %s has %s", c.Program, c.Host, strings.TrimPrefix(c.Version, "v"))
}

// VersionPath is where an API server has its version.
const VersionPath = "/version"

// ParseAPIServer returns the API server of a host from its answer to VersionPath.
func ParseAPIServer(host string, answer []byte) (Component, error) {
	var info struct{ GitVersion string }
	if err := json.Unmarshal(answer, &info); err != nil {
		return Component{}, fmt.Errorf("decode the version of the API server on %s: %w", host, err)
	}
	c := Component{host, APIServer, info.GitVersion}
	_, err := c.minor()
	return c, err
}

// minor returns the minor version of a release of Kubernetes 1.
func minor(release string) (int, error) {
	v, err := version.ParseGeneric(release)
	if err != nil || v.Major() != 1 || v.Minor() > 1000 {
		return 0, fmt.Errorf("%q is not a Kubernetes 1.x version", release)
	}
	return int(v.Minor()), nil
}

func (c Component) minor() (int, error) {
	n, err := minor(c.Version)
	if _, known := mayLag[c.Program]; !known {
		err = errors.New("the version skew policy has no rule for this component")
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", c, err)
	}
	return n, nil
}

// component has a parsed version.
type component struct {
	Component
	minor int
}

func parse(running []Component) (all, servers []component, err error) {
	for _, c := range running {
		n, err := c.minor()
		if err != nil {
			return nil, nil, err
		}
		all = append(all, component{c, n})
		if c.Program == APIServer {
			servers = append(servers, component{c, n})
		}
	}
	return all, servers, nil
}

// newer compares by minor version, and then by the whole one.
func newer(a, b component) int {
	return cmp.Or(cmp.Compare(a.minor, b.minor), compare(a.Version, b.Version))
}

// compare compares two valid versions.
func compare(a, b string) int {
	n, err := version.MustParseGeneric(a).Compare(b)
	if err != nil {
		return 0
	}
	return n
}

// Check returns a *StepError if a cluster cannot be upgraded from its running programs to a
// version at once. All its API servers have to be upgraded first, one after the other and each
// before the controller manager and the scheduler on its host, and then the kubelets.
// Releases are those that muster can install, in any order. A cluster without an API server
// gets any version.
func Check(running []Component, want string, releases []string) error {
	wanted, err := minor(want)
	if err != nil {
		return err
	}
	all, servers, err := parse(running)
	if err != nil || len(servers) == 0 {
		return err
	}
	newest := slices.MaxFunc(servers, newer)
	refused := &StepError{From: strings.TrimPrefix(newest.Version, "v"), Want: strings.TrimPrefix(want, "v"), Because: newest.Component}
	if wanted < newest.minor {
		refused.Downgrade = true
		refused.Next = latest(releases, newest.minor)
		return refused
	}
	// The other programs only get closer to API servers that are not made newer.
	oldest := slices.MinFunc(all, func(a, b component) int { return cmp.Compare(a.minor+mayLag[a.Program], b.minor+mayLag[b.Program]) })
	most := oldest.minor + mayLag[oldest.Program]
	if wanted == newest.minor || wanted <= most {
		return nil
	}
	refused.Because = oldest.Component
	refused.skips = oldest.minor == newest.minor
	refused.minor = max(most, newest.minor)
	refused.Next = latest(releases, refused.minor)
	return refused
}

// latest returns the latest release of a minor version, or "" if there is none.
func latest(releases []string, of int) string {
	found := ""
	for _, r := range releases {
		if n, err := minor(r); err == nil && n == of && (found == "" || compare(r, found) > 0) {
			found = r
		}
	}
	return found
}

// StepError reports that a cluster cannot be upgraded to a version at once, and which one is
// possible.
type StepError struct {
	From, Want string
	// Next is the release to install first, or to stay with if Want is older than what runs.
	// It is empty if muster cannot install any.
	Next string
	// Because is the program that forbids Want.
	Because Component
	// Downgrade reports whether Want has an earlier minor version than an API server.
	Downgrade bool

	skips bool // API servers would skip a minor version
	minor int  // of Next
}

func (e *StepError) Error() string {
	if e.Downgrade {
		stay := ""
		if e.Next != "" {
			stay = fmt.Sprintf("set `kubernetes: %s`, or ", e.Next)
		}
		return fmt.Sprintf("%s cannot be installed: %s, and an API server cannot read all data that one of a later minor version has written: %srestore a backup from before the upgrade",
			e.Want, e.Because, stay)
	}
	text := fmt.Sprintf("%s cannot become %s yet: %s, and may be at most %s older than the newest API server", e.From, e.Want, e.Because, versions(mayLag[e.Because.Program]))
	if e.skips {
		text = fmt.Sprintf("%s cannot become %s at once, as API servers may not skip a minor version", e.From, e.Want)
	}
	if e.Next == "" {
		return fmt.Sprintf("%s: install a release of 1.%d first, with an earlier version of muster, which has one", text, e.minor)
	}
	return fmt.Sprintf("%s: run `muster upgrade %s` and `muster apply --accept-upgrade` first, and then `muster upgrade %s`", text, e.Next, e.Want)
}

func versions(n int) string {
	if n == 1 {
		return "1 minor version"
	}
	return fmt.Sprintf("%d minor versions", n)
}

// SkewError reports that a program violates the version skew policy.
type SkewError struct {
	Component Component
	rule      string
}

func (e *SkewError) Error() string { return fmt.Sprintf("%s, and %s", e.Component, e.rule) }

// Skew returns how running programs violate the version skew policy, as one *SkewError each, or nil. A controller
// manager and a scheduler connect to the API server of their own host, if it has one, and
// kubelets to all.
func Skew(running []Component) error {
	all, servers, err := parse(running)
	if err != nil {
		return err
	}
	var errs []error
	for _, c := range all {
		to := servers
		own := slices.IndexFunc(servers, func(s component) bool { return s.Host == c.Host })
		if own >= 0 && (c.Program == ControllerManager || c.Program == Scheduler) {
			to = servers[own : own+1]
		}
		if len(to) == 0 {
			continue
		}
		newest, oldest := slices.MaxFunc(to, newer), slices.MinFunc(to, newer)
		if c.Program != APIServer && c.minor > oldest.minor {
			errs = append(errs, &SkewError{c.Component, fmt.Sprintf("may not be newer than %s of %s", oldest.Version, oldest.Host)})
		}
		if lag := mayLag[c.Program]; c.minor < newest.minor-lag {
			errs = append(errs, &SkewError{c.Component, fmt.Sprintf("may be at most %s older than %s of %s", versions(lag), newest.Version, newest.Host)})
		}
	}
	return errors.Join(errs...)
}
