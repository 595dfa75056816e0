// SPDX-License-Identifier: Apache-2.0

package etcd

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/strictyaml"
)

// Initial is what a member without data needs to know in order to begin. A
// member that has data reads only the addresses of the others.
type Initial struct {
	// Cluster are all members that are wanted, this one included; the same on all
	// hosts. One that joins asks the others who is in the cluster now, and removes
	// learners that are not among these and do not answer.
	Cluster []Peer       `yaml:"initialCluster"`
	Token   string       `yaml:"initialToken"`
	State   ClusterState `yaml:"initialState"`
}

// Peer is one member of the initial cluster.
type Peer struct {
	Name string `yaml:"name"`
	URL  string `yaml:"url"` // where other members reach it: https://10.0.0.11:2380
}

// ClusterState says how a member without data begins.
type ClusterState string

// The states.
const (
	// New forms a cluster with the initial members, unless one of them answers
	// and is part of a cluster that already runs: then it means Existing. It is for
	// the first start only. If a member loses its disk and no other answers, it
	// would come back with a vote but without what it had confirmed.
	New ClusterState = "new"
	// Existing joins the cluster of the initial members, and never forms one.
	Existing ClusterState = "existing"
)

// Initial gives what InitialFile says, or this file where it names none.
func (c Config) Initial() (Initial, error) {
	if c.InitialFile == "" {
		return c.inline(), nil
	}
	data, err := os.ReadFile(c.InitialFile)
	if err != nil {
		return Initial{}, fmt.Errorf("read the initial cluster of etcd: %w", err)
	}
	i, err := ParseInitial(data, c.Name)
	if err != nil {
		return Initial{}, fmt.Errorf("%s: %w", c.InitialFile, err)
	}
	return i, nil
}

// WithInitialFile gives the configuration with another file of the initial cluster.
func (c Config) WithInitialFile(path string) Config {
	c.InitialFile = path
	c.InitialCluster, c.InitialToken, c.InitialState = nil, "", ""
	return c
}

func (c Config) inline() Initial {
	return Initial{Cluster: c.InitialCluster, Token: c.InitialToken, State: c.InitialState}
}

// ParseInitial reads the file of the member with this name. All faults are
// reported together.
func ParseInitial(data []byte, name string) (Initial, error) {
	var i Initial
	if err := strictyaml.Decode(data, &i); err != nil {
		return Initial{}, fmt.Errorf("parse the initial cluster of etcd: %w", err)
	}
	if err := i.validate(name); err != nil {
		return Initial{}, fmt.Errorf("initial cluster of etcd: %w", err)
	}
	return i, nil
}

// Render gives the file that ParseInitial reads back to the same value.
func (i Initial) Render(name string) ([]byte, error) {
	if err := i.validate(name); err != nil {
		return nil, fmt.Errorf("initial cluster of etcd: %w", err)
	}
	out, err := yaml.Marshal(i)
	if err != nil {
		return nil, fmt.Errorf("render the initial cluster of etcd: %w", err)
	}
	return out, nil
}

func (i Initial) validate(name string) error {
	var errs []error
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if i.Token == "" {
		fault("initialToken: is empty: without one, two clusters could take each other's members for their own")
	}
	if i.State != New && i.State != Existing {
		fault("initialState: %q: not one of %s, %s", i.State, New, Existing)
	}
	names, addresses := map[string]bool{}, map[string]bool{}
	for n, p := range i.Cluster {
		if p.Name == "" || strings.ContainsAny(p.Name, ",=") {
			fault("initialCluster[%d].name: %q: empty, or with a comma or equals sign", n, p.Name)
		}
		if names[p.Name] {
			fault("initialCluster[%d].name: %q: twice", n, p.Name)
		}
		if addresses[p.URL] {
			fault("initialCluster[%d].url: %q: twice", n, p.URL)
		}
		names[p.Name], addresses[p.URL] = true, true
		errs = append(errs, urls(fmt.Sprintf("initialCluster[%d].url", n), "https", []string{p.URL}))
	}
	if !names[name] {
		fault("initialCluster: this member, %q, is not in it", name)
	}
	return errors.Join(errs...)
}
