// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/plan/saved"
)

// planOutput is the value of `muster plan -o`: a format, or the file in which the plan is saved.
type planOutput struct {
	format console.Format
	file   string
}

func (o *planOutput) String() string { return string(o.format) }
func (o *planOutput) Type() string   { return "format|FILE" }

// Set refuses other plain words, as they are more likely to be meant as formats.
func (o *planOutput) Set(s string) error {
	switch {
	case s == "text" || console.Format(s).Structured():
		o.format = console.Format(s)
	case strings.ContainsAny(s, "./"):
		o.file = s
	default:
		return fmt.Errorf("there are text, json and yaml; the name of a file needs a dot or a slash, as in %s.plan", s)
	}
	return nil
}

// savePlan writes a forecast to a file.
func savePlan(c *session.Session, f cluster.Forecast, path string) error {
	p, err := f.Saved()
	if err != nil {
		return err
	}
	if err := p.Write(path); err != nil {
		return err
	}
	c.Notef("Saved. `muster apply %s` applies this plan, unless something has changed by then.", cmdline.Quote(path))
	return nil
}

// savedPlan returns the plan that the arguments of `muster apply` name, or nil if they are hosts.
func savedPlan(c *session.Session, args []string) (*saved.Plan, error) {
	for _, arg := range args {
		_, isHost := c.Inventory.Host(arg)
		p, err := saved.Read(arg)
		_, missing := os.Stat(arg)
		namesFile := strings.Contains(arg, "/") || slices.Contains([]string{".plan", ".json"}, filepath.Ext(arg))
		switch {
		case isHost && err == nil:
			return nil, fmt.Errorf("%s is both a host and a saved plan: write ./%s for the plan, or rename the file", arg, arg)
		case isHost, inventoryfile.IsName(arg) && err != nil, missing != nil && !namesFile:
			continue // validate explains those that are no hosts
		case err != nil:
			return nil, err
		case len(args) > 1:
			return nil, fmt.Errorf("%s is a saved plan, which already names its hosts: remove the other arguments", arg)
		}
		return &p, nil
	}
	return nil, nil
}
