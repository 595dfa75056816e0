// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/templates"
)

// replicate runs every few minutes on the hosts with replicas of backups. A control plane that is down does not fail
// the unit: `muster status` reads the problem in the index.
func replicate(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	if err := flag.NewFlagSet("replicate", flag.ContinueOnError).Parse(args); err != nil {
		return err
	}
	data, err := os.ReadFile(templates.ReplicaConfigPath)
	if err != nil {
		return err
	}
	f := replica.Fetcher{Directory: templates.ReplicaDir, SpaceOf: backup.SpaceOf}
	if err := json.Unmarshal(data, &f.Config); err != nil {
		return fmt.Errorf("%s: %w: run `muster apply` to write the file again", templates.ReplicaConfigPath, err)
	}
	client, err := renewal.BackupClient(&host.Host{Root: "/", Now: time.Now}, f.Config.Host)
	if err != nil {
		return err
	}
	for _, address := range renewal.WithListed(f.Config.Sources, templates.BalancerMemoryPath) {
		f.Sources = append(f.Sources, replica.Source{Client: client, URL: "https://" + address.String()})
	}
	index, err := f.Run(ctx)
	if index.Problem != "" {
		fmt.Fprintln(out, index.Problem)
	}
	return err
}
