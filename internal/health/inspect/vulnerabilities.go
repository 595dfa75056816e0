// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/goprogram"
	"github.com/muster-project/muster/internal/goprogram/vulnerability"
	"github.com/muster-project/muster/internal/health/query"
)

// Vulnerabilities are the known vulnerabilities of the programs on hosts; it is what `muster
// FindVulnerabilities -o json` prints.
type Vulnerabilities struct {
	Schema   string          `json:"schema"`
	Cluster  string          `json:"cluster"`
	Database time.Time       `json:"databaseModified,omitzero"` // unknown if no host has listed programs
	Found    []Vulnerability `json:"vulnerabilities"`
	// Unknown are the hosts whose programs are not known.
	Unknown []UnknownHost `json:"unknown"`
}

// UnknownHost is a host that did not list its programs, with the reason.
type UnknownHost struct {
	Host    string `json:"host"`
	Problem string `json:"problem"`
}

// Vulnerability is one of a module, with the programs that have this module.
type Vulnerability struct {
	vulnerability.Finding
	Programs []VulnerableProgram `json:"programs"`
}

// VulnerableProgram is a program with a vulnerability.
type VulnerableProgram struct {
	Path   string   `json:"path"`
	Hosts  []string `json:"hosts"`
	Bundle InBundle `json:"bundle"`
}

// InBundle is whether an installation from the bundle removes a vulnerability.
type InBundle string

// The values of InBundle.
const (
	BundleFixed      InBundle = "fixed"      // it has the program without the vulnerability
	BundleVulnerable InBundle = "vulnerable" // it has the program with the vulnerability
	BundleWithout    InBundle = "absent"     // muster has not installed the program
)

// Programs are the Go programs of the bundle; a *bundle.Bundle is one.
type Programs interface {
	Program(name string) (p goprogram.Program, ok bool, err error)
}

// FindVulnerabilities adds those of the programs on hosts to v.
func FindVulnerabilities(ctx context.Context, r query.Runner, b Programs, v Vulnerabilities, database string, hosts []string) (Vulnerabilities, error) {
	v.Schema, v.Found, v.Unknown = "muster/vulnerabilities/v1", []Vulnerability{}, []UnknownHost{}
	installed := make([][]goprogram.Program, len(hosts))
	problems := make([]error, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() { problems[i] = query.FromNode(ctx, r, host, "programs", &installed[i]) })
	}
	asked.Wait()
	for i, err := range problems {
		if err != nil {
			v.Unknown = append(v.Unknown, UnknownHost{hosts[i], err.Error()})
		}
	}
	report, err := vulnerability.Find(ctx, database, slices.Concat(installed...))
	if err != nil {
		return v, err
	}
	v.Database = report.Modified
	for _, f := range report.Findings {
		v.Found = append(v.Found, Vulnerability{f, programsWith(f, hosts, installed)})
	}
	return v, v.compare(ctx, b, database)
}

// programsWith returns the programs with a vulnerability, by path.
func programsWith(f vulnerability.Finding, hosts []string, installed [][]goprogram.Program) []VulnerableProgram {
	var all []VulnerableProgram
	for i, host := range hosts {
		for _, p := range installed[i] {
			if !f.In(p) {
				continue
			}
			at := slices.IndexFunc(all, func(have VulnerableProgram) bool { return have.Path == p.Path })
			if at < 0 {
				at, all = len(all), append(all, VulnerableProgram{Path: p.Path})
			}
			all[at].Hosts = append(all[at].Hosts, host)
		}
	}
	slices.SortFunc(all, func(a, b VulnerableProgram) int { return strings.Compare(a.Path, b.Path) })
	return all
}

// compare looks for the same vulnerabilities in the bundle's programs.
func (v *Vulnerabilities) compare(ctx context.Context, b Programs, database string) error {
	have := map[string]goprogram.Program{} // by name
	var errs []error
	for _, found := range v.Found {
		for _, p := range found.Programs {
			name := path.Base(p.Path)
			if _, read := have[name]; read {
				continue
			}
			program, _, err := b.Program(name)
			have[name], errs = program, append(errs, err)
		}
	}
	var programs []goprogram.Program
	for _, p := range have {
		if p.Go != "" {
			programs = append(programs, p)
		}
	}
	report, err := vulnerability.Find(ctx, database, programs)
	for _, found := range v.Found {
		for i, p := range found.Programs {
			program := have[path.Base(p.Path)]
			still := slices.ContainsFunc(report.Findings, func(f vulnerability.Finding) bool { return f.ID == found.ID && f.In(program) })
			switch {
			case program.Go == "":
				found.Programs[i].Bundle = BundleWithout
			case still:
				found.Programs[i].Bundle = BundleVulnerable
			default:
				found.Programs[i].Bundle = BundleFixed
			}
		}
	}
	return errors.Join(append(errs, err)...)
}
