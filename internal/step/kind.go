// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
)

// kind is what a type of step declares about itself.
type kind struct {
	name   string // in JSON; hosts store it
	undo   Reason
	traits []Trait
}

// How a kind is undone, if no Reason prevents that.
const (
	Inverted Reason = ""      // it is invertible
	Stays    Reason = "stays" // its effect can stay, as an imported image can
)

// Trait is a property of a kind of step.
type Trait int

// Traits of steps.
const (
	// Reboots: it ends the connection, and is repeated over a new one.
	Reboots Trait = iota
	// Repairs: it runs although its record cannot be written, as it may be what frees a full disk.
	Repairs
	// Unrecorded: it removes the records of runs.
	Unrecorded
	// Checks: it refuses wrong settings, so that no service of its host restarts before it.
	Checks
	// Verifies: its Do changes nothing, so that a plan can call it to show the refusal.
	Verifies
)

// Both maps are complete once the package is initialized.
var (
	kinds = map[reflect.Type]kind{}
	types = map[string]reflect.Type{}
)

// Declare adds a kind. The call stands below its type.
func Declare[S Step](name string, undo Reason, traits ...Trait) kind {
	k := kind{name, undo, traits}
	kinds[reflect.TypeFor[S]()], types[name] = k, reflect.TypeFor[S]()
	return k
}

// KindOf returns the name of a step's type in JSON.
func KindOf(s Step) (string, error) {
	if k, known := kinds[reflect.TypeOf(s)]; known {
		return k.name, nil
	}
	return "", fmt.Errorf("%T is not one of the known kinds of step", s)
}

// Of reports whether a step has the trait.
func (t Trait) Of(s Step) bool { return slices.Contains(kinds[reflect.TypeOf(s)].traits, t) }

// replacing is a step whose undo depends on what the host has.
type replacing interface {
	UndoOn(ctx context.Context, h *host.Host) Reason
}

func undoOf(ctx context.Context, h *host.Host, s Step) Reason {
	if s, is := s.(replacing); is {
		return s.UndoOn(ctx, h)
	}
	return kinds[reflect.TypeOf(s)].undo
}
