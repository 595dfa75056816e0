// SPDX-License-Identifier: Apache-2.0

package encryption_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/pki/encryption"
)

func TestNext(t *testing.T) {
	const id = encryption.None
	for _, c := range []struct {
		files [][]string
		want  string
	}{
		{[][]string{nil, nil}, "[] [] []"},
		{[][]string{{"1"}, {"1"}}, "[] [] [1]"},
		{[][]string{{"1"}, nil}, "[] [] [1]"},
		{[][]string{{id, "1"}, nil}, "[identity 1] [1 identity] [1]"},
		{[][]string{{id, "1"}, {"1", id}}, "[] [1 identity] [1]"},
		{[][]string{{"1", "2"}, {"1"}}, "[1 2] [2 1] [2]"},
		{[][]string{{"2", "1"}, {"2"}}, "[] [] [2]"},
		{[][]string{{"1"}, {"1"}, {"2"}}, "[1 2] [2 1] [2]"}, // the last one was off while the others were restored from a backup
		{[][]string{{id, "1"}, {id, "2"}}, "[identity 1 2] [2 identity 1] [2]"},
	} {
		s := encryption.Next(c.files)
		if got := fmt.Sprint(s.Readable, s.Used, s.Only); got != c.want {
			t.Errorf("%v: got %s, want %s", c.files, got, c.want)
		}
	}
}

// servers are API servers with their files, and the keys that Secrets in etcd need.
type servers struct {
	files, loaded [][]string
	stored        map[string]bool
	steps         int // until the next interruption
}

// unreadable returns a key that an API server does not have.
func (s *servers) unreadable() string {
	for i, keys := range s.loaded {
		for name := range s.stored {
			if !slices.Contains(keys, name) {
				return fmt.Sprintf("server %d with %v cannot read %s", i, keys, name)
			}
		}
	}
	return ""
}

// each changes every server in some order, until the interruption, and reports whether
// that came. After each change all servers write a Secret.
func (s *servers) each(change func(i int)) bool {
	for _, i := range rand.Perm(len(s.files)) {
		if s.steps--; s.steps < 0 {
			return false
		}
		change(i)
		for _, keys := range s.loaded {
			s.stored[keys[0]] = true
		}
	}
	return true
}

// stage writes a file to all servers, and waits until they have loaded it.
func (s *servers) stage(keys []string) bool {
	return keys == nil || s.each(func(i int) { s.files[i] = keys }) && s.each(func(i int) { s.loaded[i] = s.files[i] })
}

// run does what phases/secrets plans.
func (s *servers) run(stages encryption.Stages) bool {
	if !s.stage(stages.Readable) || !s.stage(stages.Used) {
		return false
	}
	if stages.Used != nil {
		if s.steps--; s.steps < 0 {
			return false
		}
		s.stored = map[string]bool{stages.Used[0]: true}
	}
	return s.stage(stages.Only)
}

// Every API server can read every Secret at any time, wherever a rotation is interrupted,
// and while servers load their files early or late.
func TestSecretsStayReadable(t *testing.T) {
	for range 20_000 {
		s := &servers{files: make([][]string, 3), stored: map[string]bool{encryption.None: true}}
		for range s.files {
			s.loaded = append(s.loaded, []string{encryption.None})
		}
		current := []string{encryption.None}
		for rotation := range 3 {
			stages := encryption.To(current, fmt.Sprint(rotation+1))
			for {
				s.steps = rand.IntN(20)
				done := s.run(stages)
				if wrong := s.unreadable(); wrong != "" {
					t.Fatalf("rotation %d, files %v: %s", rotation, s.files, wrong)
				}
				if done {
					break
				}
				if i := rand.IntN(3); s.files[i] != nil {
					s.loaded[i] = s.files[i] // on its own
				}
				if wrong := s.unreadable(); wrong != "" {
					t.Fatalf("rotation %d, files %v, after a reload: %s", rotation, s.files, wrong)
				}
				if next := encryption.Next(s.files); next.Only != nil {
					stages = next
				}
			}
			current = stages.Only
			if !slices.Equal(s.files[0], current) || len(current) != 1 {
				t.Fatalf("rotation %d ended with %v", rotation, s.files)
			}
		}
	}
}
