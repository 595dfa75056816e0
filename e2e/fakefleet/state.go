// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
)

// State is the files, kernel parameters, users and services of all machines, the members of etcd and the
// objects of the API, by name. A key is described by the place where it is found first, and a certificate
// by its names, key, issuer and whether it is valid now: two clusters that differ only in what is random
// have the same State. muster's own records and /run are left out.
type State map[string]string

// Difference returns a line for each entry that is not as wanted, sorted.
func (s State) Difference(want State) []string {
	var lines []string
	for name, has := range s {
		if wanted, ok := want[name]; !ok {
			lines = append(lines, name+" is too much")
		} else if has != wanted {
			same := 0
			for same < min(len(has), len(wanted)) && has[same] == wanted[same] {
				same++
			}
			from := max(0, same-30)
			lines = append(lines, fmt.Sprintf("%s has %.100q, want %.100q", name, has[from:], wanted[from:]))
		}
	}
	for name := range want {
		if _, ok := s[name]; !ok {
			lines = append(lines, name+" is missing")
		}
	}
	slices.Sort(lines)
	return lines
}

// State returns the current state. No agent should be at work.
func (f *Fleet) State() (State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settle(f.Machines[0])
	d := describer{state: State{}, places: map[string]string{}}
	var errs []error
	for _, m := range f.Machines {
		errs = append(errs, d.files(m))
		d.state[m.Name+" users"] = strings.Join(slices.Sorted(maps.Keys(m.users)), " ")
		for name, u := range m.units {
			d.state[m.Name+" unit "+name] = u.version
		}
	}
	for _, e := range f.members {
		d.state["member "+e.on.Name] = fmt.Sprintf("votes: %t", e.on.votes())
	}
	for _, path := range f.api.Paths() {
		text, err := json.Marshal(f.api.Object(path))
		d.state["object "+path], errs = d.content("object "+path, path, volatile.ReplaceAllString(string(text), "")), append(errs, err)
	}
	return d.state, errors.Join(errs...)
}

var (
	// volatile matches the fields of nodes and budgets that differ with their past.
	volatile = regexp.MustCompile(`"bootID":"[^"]*"|"muster/certificates":"(\\.|[^"])*"|,"status":\{"currentHealthy[^}]*\}`)
	// generation matches the two directories of a certificate and its key, which take turns.
	generation = regexp.MustCompile(`(\.pair/|^)[12](/|$)`)
	pemBlock   = regexp.MustCompile(`(?s)-----BEGIN .*?-----END [A-Z ]+-----\n|LS0tLS1CRUdJTi[A-Za-z0-9+/=]+`)
)

type describer struct {
	state  State
	places map[string]string // of keys
}

func (d describer) files(m *Machine) error {
	skipped := []string{"/run", "/proc/stat", "/proc/sys/kernel/random", backupPath, entryPath}
	return m.walk(func(name string, info fs.FileInfo) (err error) {
		if slices.Contains(skipped, name) || filepath.Dir(name) == agent.StateDir {
			if info.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		place, content := m.Name+" "+generation.ReplaceAllString(name, "${1}N$2"), ""
		switch {
		case info.Mode().IsRegular():
			content = d.content(place, name, m.read(name))
		case !info.IsDir():
			content, err = os.Readlink(m.path(name))
			content = generation.ReplaceAllString(content, "N")
		}
		d.state[place] += info.Mode().String() + " " + content
		return err
	})
}

func (d describer) content(place, name, text string) string {
	if name == encryption.Path {
		return d.place(place, text)
	}
	if !strings.Contains(text, "-----BEGIN ") && !strings.Contains(text, "LS0tLS1CRUdJTi") {
		return text
	}
	return pemBlock.ReplaceAllStringFunc(text, func(found string) string {
		data, err := base64.StdEncoding.DecodeString(found) // in a kubeconfig
		if err != nil {
			data = []byte(found)
		}
		return d.pem(place, data)
	})
}

// place returns where something random was found first.
func (d describer) place(here, random string) string {
	if d.places[random] == "" {
		d.places[random] = "as in " + here
	}
	return d.places[random]
}

func (d describer) pem(here string, data []byte) string {
	key := func(public crypto.PublicKey) string {
		der, _ := x509.MarshalPKIXPublicKey(public) // it was parsed
		return "key " + d.place(here, string(der))
	}
	block, _ := pem.Decode(data)
	if block == nil {
		return string(data)
	}
	if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
		issuer := cert.AuthorityKeyId
		if len(issuer) == 0 {
			issuer = cert.SubjectKeyId
		}
		return fmt.Sprintf("[valid: %t, %s %v %v, CA: %t, %v, %s, issuer %s]", time.Now().After(cert.NotBefore) && time.Now().Before(cert.NotAfter),
			cert.Subject, cert.DNSNames, cert.IPAddresses, cert.IsCA, cert.ExtKeyUsage, key(cert.PublicKey), d.place(here, string(issuer)))
	}
	if public, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
		return key(public)
	}
	if private, err := pki.ParseKey(data); err == nil {
		return "private " + key(private.Public())
	}
	return string(data)
}

// Written returns the files and directories that have changed on the machines' disks since a time of the real clock.
// /run, which has the lock, is no disk.
func (f *Fleet) Written(since time.Time) ([]string, error) {
	var all []string
	for _, m := range f.Machines {
		err := m.walk(func(name string, info fs.FileInfo) error {
			if name == "/run" {
				return fs.SkipDir
			}
			if time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix()).After(since) {
				all = append(all, m.Name+" "+name)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
