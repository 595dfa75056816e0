// SPDX-License-Identifier: Apache-2.0

package released_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/remote/ssh"
)

// documentedCluster has the methods that the manual and the package comment of commit 2e888a9e name, and its examples do not call.
type documentedCluster interface {
	Adopt(context.Context, cluster.Adopt, func(plan.Report)) (cluster.Result, error)
	Join(context.Context, []string, ...string) (cluster.Result, error)
	Replace(context.Context, cluster.Replace) (cluster.Result, error)
	Maintain(context.Context, cluster.Maintain) (cluster.Result, error)
	Roll(context.Context, cluster.Rolling) (cluster.Result, error)
	Scale(context.Context, cluster.ScaleOptions) ([]cluster.PoolStatus, error)
	Undo(context.Context, func([]history.Run, plan.Report)) (cluster.Result, error)
	Reset(context.Context, cluster.ResetOptions) (cluster.Result, []cluster.SavedBackup, error)
	RollbackEtcd(context.Context, string) (cluster.Result, error)
	RotateCA(context.Context, cluster.RotateOptions) (cluster.Rotation, error)
	RotateKeys(context.Context) (cluster.Result, error)
	Recover(context.Context, cluster.Recover) (cluster.Result, error)
	SetUpStandby(context.Context, ...string) (cluster.Result, error)
	Switchover(context.Context, cluster.FailoverOptions) (cluster.Result, error)
	CreateBackup(context.Context) (cluster.Backup, error)

	PreviewApply(context.Context, cluster.Converge, bool) (cluster.Forecast, error)
	Status(context.Context) (cluster.Status, error)
	Drift(context.Context, cluster.Converge) (cluster.Drift, error)

	Observe(context.Context, ...string) (cluster.State, error)
	Plan(cluster.State, cluster.Goal) (plan.Plan, error)
	Run(context.Context, plan.Plan, func(plan.Event)) (plan.Report, error)
}

// The other names of these docs only have to compile, too.
var (
	_ documentedCluster = &cluster.Cluster{ManualBackups: true}
	_ cluster.Goal      = cluster.RotateCA{}
	_                   = plan.Plan{Losses: nil}
	_                   = cluster.Options{SSH: ssh.Options{Sudo: nil}}
	_                   = (*backup.Archive).CheckAuthor
	_                   = inventory.Sizes
	_                   = fleet.Rollout{}
	_                   = fleet.Ask[int]
	_                   = func(ctx context.Context, c *cluster.Cluster) (cluster.State, string, error) {
		s, findings, err := c.Check(ctx, []string{"w-1"}, "swap")
		return s, findings[0].Host, err
	}
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The reference is written from the schema of the inventory, whose tests compare it with the parser.
func TestReleasedKeysExist(t *testing.T) {
	var have []string
	var section string
	for line := range strings.Lines(read(t, "../../docs/inventory-keys.md")) {
		if title, found := strings.CutPrefix(line, "## "); found {
			section = strings.TrimSpace(title) + "."
		}
		if row, found := strings.CutPrefix(line, "| `"); found {
			key, _, _ := strings.Cut(row, "`")
			have = append(have, section+key)
		}
	}
	for key := range strings.FieldsSeq(read(t, "testdata/2e888a9e/keys.txt")) {
		if !slices.Contains(have, key) {
			t.Errorf("the inventory lacks the key %s", key)
		}
	}
}

// A name in the file that ends with an underscore is a prefix.
func TestReleasedMetricsExist(t *testing.T) {
	metric := regexp.MustCompile(`\b(muster|kubeproxy)_[a-z_]+`)
	var have []string
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "/e2e/") {
			have = append(have, metric.FindAllString(read(t, path), -1)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(read(t, "testdata/2e888a9e/metrics.txt")) {
		matches := func(found string) bool {
			return found == name || strings.HasSuffix(name, "_") && strings.HasPrefix(found, name)
		}
		if !slices.ContainsFunc(have, matches) {
			t.Errorf("no program has the metric %s", name)
		}
	}
}
