// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ChangeError reports a change that the kernel refused, usually because another
// program was faster: an object exists already (EEXIST) or no longer (ENOENT,
// ESRCH).
type ChangeError struct {
	Change ServerChange
	Err    error
}

func (e *ChangeError) Error() string { return fmt.Sprintf("%s: %v", e.Change, e.Err) }
func (e *ChangeError) Unwrap() error { return e.Err }

// Refused has the refused changes of one Plan, at least one.
type Refused []*ChangeError

// namedRefusals limits the length of the message: after another program has
// flushed the kernel's state, everything is refused.
const namedRefusals = 10

func (r Refused) Error() string {
	var lines []string
	for _, e := range r[:min(len(r), namedRefusals)] {
		lines = append(lines, e.Error())
	}
	if more := len(r) - namedRefusals; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more changes", more))
	}
	return strings.Join(lines, "\n")
}

// Unwrap makes each of them available to [errors.Is] and [errors.As].
func (r Refused) Unwrap() []error {
	list := make([]error, len(r))
	for i, e := range r {
		list[i] = e
	}
	return list
}

// Err returns r as an error, nil if nothing was refused.
func (r Refused) Err() error {
	if len(r) == 0 {
		return nil
	}
	return r
}

// Spare returns the changes of After that can still be made. It omits those that
// would lead to an incomplete frontend or hide one that still exists; other
// frontends are not affected.
func (r Refused) Spare(after []SetChange) []SetChange {
	if len(r) == 0 {
		return after
	}
	harmed := map[Frontend]bool{}
	for _, e := range r {
		harmed[e.Change.Frontend] = true
	}
	return slices.DeleteFunc(slices.Clone(after), func(c SetChange) bool {
		f := c.Element.Frontend()
		return harmed[f] || c.Element.Set == SetSplit && harmed[Frontend{Addr: c.Element.Target(), Proto: f.Proto}]
	})
}

// without returns the part of p that was applied, as far as it is known, if r
// were refused and there was no other error. The state of existing virtual
// servers with refused changes is unknown.
func (p Plan) without(r Refused) Plan {
	if len(r) == 0 {
		return p
	}
	refused, unknown := map[ServerChange]bool{}, map[Frontend]bool{}
	for _, e := range r {
		refused[e.Change] = true
		unknown[e.Change.Frontend] = unknown[e.Change.Frontend] || e.Change.Verb == AddServer
	}
	p.Servers = slices.DeleteFunc(slices.Clone(p.Servers), func(c ServerChange) bool { return refused[c] || unknown[c.Frontend] })
	p.After = r.Spare(p.After)
	return p
}

// onlyRefused reports whether single changes were refused and all others were
// made.
func onlyRefused(err error) (Refused, bool) {
	var r Refused
	if !errors.As(err, &r) {
		return nil, false
	}
	_, alone := err.(Refused) //nolint:errorlint // joined with another error, it is not the only one
	return r, alone
}
