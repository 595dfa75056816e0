// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"errors"
	"fmt"

	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
)

// reportedError is an error of a cluster that the report of a command has already.
type reportedError struct{ error }

func (e reportedError) Unwrap() error { return e.error }

// reported returns a reportedError, or nil for nil.
func reported(err error) error {
	if err == nil {
		return nil
	}
	return reportedError{err}
}

// clusterError is an error of some clusters.
type clusterError struct {
	clusters []string
	err      error
}

func (e *clusterError) Error() string { return prose.ShortList(e.clusters) + ": " + e.err.Error() }
func (e *clusterError) Unwrap() error { return e.err }

// fleetError has the errors of several clusters.
type fleetError struct {
	errs []error // to be printed
	code int
}

func (e *fleetError) Error() string   { return errors.Join(e.errs...).Error() }
func (e *fleetError) Unwrap() []error { return e.errs }

// ExitCode is the one of the clusters' codes that docs/commands.md has first.
func (e *fleetError) ExitCode() int { return e.code }

// fleetErrors returns the errors of clusters, or nil. Those that are reported are counted only; which is what
// is wrong with their clusters.
func fleetErrors[T any](all []fleet.Answer[T], which string) error {
	var together fleetErrorList
	reported := 0
	for _, a := range all {
		if a.Err == nil {
			continue
		}
		if errtree.Has[reportedError](a.Err) {
			reported++
		}
		together.add(a.Name, a.Err, a.Cluster.Err != nil)
	}
	if reported > 0 {
		together.errs = append(together.errs, fmt.Errorf("%s: %d of %s", which, reported, prose.Plural(len(all), "cluster")))
	}
	return together.error()
}

// fleetErrorList collects errors. The same error of several clusters is one.
type fleetErrorList struct {
	errs  []error
	codes []int
}

// add adds an error of a cluster. That of an inventory file has its path already.
func (l *fleetErrorList) add(name string, err error, ofFile bool) {
	l.codes = append(l.codes, exit.Code(err))
	for _, e := range errtree.Flatten(err) {
		if errtree.Has[reportedError](e) {
			continue
		}
		if ofFile {
			l.errs = append(l.errs, e)
			continue
		}
		if same := l.same(e); same != nil {
			same.clusters = append(same.clusters, name)
			continue
		}
		l.errs = append(l.errs, &clusterError{[]string{name}, e})
	}
}

func (l *fleetErrorList) same(err error) *clusterError {
	for _, e := range l.errs {
		if have, ok := e.(*clusterError); ok && have.err.Error() == err.Error() { //nolint:errorlint // it is not wrapped
			return have
		}
	}
	return nil
}

// error returns the errors as one, or nil if there are none.
func (l *fleetErrorList) error() error {
	if len(l.errs) == 0 {
		return nil
	}
	return &fleetError{l.errs, exit.FirstCode(append(l.codes, exit.Error))}
}
