// SPDX-License-Identifier: Apache-2.0

package step

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/mask"
)

// maxDifference is the length in bytes at which a difference is cut.
const maxDifference = 16 << 10

// Inspect returns Event.Present and Event.Difference of a step that is not done. It changes nothing.
func Inspect(ctx context.Context, h *host.Host, s Step) (present, difference string) {
	var state, text strings.Builder
	for _, t := range s.Touches() {
		if t.Kind == TouchPath && !t.Whole {
			fmt.Fprintln(&state, t.Name, pathState(h, t.Name))
		}
	}
	all, _ := changes(ctx, h, s) // a step without them is shown by its text alone
	for _, c := range all {
		if c.forth == nil {
			continue
		}
		fmt.Fprintln(&state, c.Target, c.before)
		if d := c.difference(); d != "" && c.Kind == TargetFile && !strings.HasSuffix(s.String(), c.Name) {
			text.WriteString("--- " + c.Name + "\n" + d)
		} else {
			text.WriteString(d)
		}
	}
	if difference = text.String(); len(difference) > maxDifference {
		difference = difference[:strings.LastIndexByte(difference[:maxDifference], '\n')+1] + "(cut)\n"
	}
	return checksum("%s", state.String()), difference
}

// pathState describes the type, the mode and the content of a path.
func pathState(h *host.Host, name string) string {
	info, err := os.Lstat(h.Path(name))
	if err != nil {
		return "none"
	}
	content, _ := os.Readlink(h.Path(name))
	if info.Mode().IsRegular() {
		content, _ = h.Sum(name)
	}
	return info.Mode().String() + " " + content
}

// texts returns the content before or after a change for people, with and without secrets.
func (c change) texts(content string) (text, masked string) {
	if _, is := c.back.(Object); !is {
		return content, mask.Text(content)
	}
	text, masked, err := readable(content)
	if err != nil {
		return content, mask.Masked + "\n"
	}
	return text, masked
}

// difference returns the hunks of a unified difference, without secrets. The content of what is created or deleted
// is not shown.
func (c change) difference() string {
	var text string
	old, existed := c.back.(File)
	if next, is := c.forth.(File); is && existed && (old.Mode != next.Mode || old.Owner != next.Owner) {
		text = fmt.Sprintf("-mode %04o, owner %s\n+mode %04o, owner %s\n", old.Mode, cmp.Or(old.Owner, "root"), next.Mode, cmp.Or(next.Owner, "root"))
	}
	if c.before == c.after || c.after == "" || c.before == "" && !existed {
		return text
	}
	_, before := c.texts(c.before)
	_, after := c.texts(c.after)
	if before == after {
		return text + "(only secrets differ)\n"
	}
	const header = 3 // lines with the names
	hunks := strings.SplitAfterN(string(diff.Diff("old", []byte(before), "new", []byte(after))), "\n", header+1)[header]
	if c.Kind != TargetFile && strings.Count(before, "\n") == 1 {
		_, hunks, _ = strings.Cut(hunks, "\n") // a single value needs no numbers of lines
	}
	return text + hunks
}
