// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
)

// programs prints what it can read, also beside an error.
func programs(_ context.Context, args []string, _ io.Reader, out io.Writer) error {
	if err := flag.NewFlagSet("programs", flag.ContinueOnError).Parse(args); err != nil {
		return err
	}
	all, err := facts.GoPrograms(&host.Host{Root: "/", Now: time.Now})
	return errors.Join(err, json.NewEncoder(out).Encode(all))
}
