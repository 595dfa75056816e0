// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/templates"
)

// controlPlane finds out which parts of the cluster's control plane are here. The
// unit of etcd is active once the member had a leader, so one that never got that
// far does not run.
func (g gatherer) controlPlane(ctx context.Context) {
	g.facts.Restoring = g.exists(templates.RestoringPath)
	if g.facts.Cluster == "" {
		return
	}
	installed, used := false, false
	for unit, runs := range map[string]*bool{templates.EtcdService: &g.facts.Member, templates.APIServerService: &g.facts.Serves} {
		state, err := g.host.Units.State(ctx, unit)
		if err != nil {
			g.facts.Problems = append(g.facts.Problems, err.Error())
			return
		}
		*runs = state.Active
		installed = installed || g.exists(templates.UnitDir+"/"+unit)
		used = used || state.Active || state.Enabled
		if unit == templates.APIServerService {
			g.facts.APIServer.Enabled = state.Enabled
		}
	}
	g.facts.Disabled = installed && !used
	g.facts.Served = g.exists(templates.UnitDir + "/" + templates.ControllerManagerService) // written when the API answers
	controllers := g.read(templates.UnitDir + "/" + templates.ControllerManagerService)
	g.facts.Alone = strings.Contains(controllers, "--leader-elect=false")
	_, _ = fmt.Sscanf(controllers, templates.SizeComment+"%d", &g.facts.Size) // the smallest size has no such line
	g.kubernetes(ctx)
	g.encryption()
	// etcd creates it with the first entry of the log. A recovery of etcd that was interrupted
	// may have left only the other directory.
	g.facts.Database = g.exists(templates.EtcdDataDir+"/member/wal") || g.exists(templates.EtcdDataDir+"/recovery/member/wal")
	if g.facts.Database {
		config, err := etcd.Load(g.host.Path(templates.EtcdConfigPath))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			g.facts.Problems = append(g.facts.Problems, err.Error())
		}
		g.facts.Heartbeat = config.Heartbeat
	}
	var backup struct{ Recipients []string }
	if err := yaml.Unmarshal([]byte(g.read(templates.BackupConfigPath)), &backup); err != nil {
		g.facts.Problems = append(g.facts.Problems, fmt.Sprintf("%s: %v", templates.BackupConfigPath, err))
	}
	g.facts.BackupRecipients = backup.Recipients
	g.backups()
	if info, err := os.Stat(g.host.Path(templates.InventoryPath)); err == nil && info.Size() > 0 {
		g.facts.Inventory = g.inventoryCopy(info.ModTime())
	}
	g.rotation()
	g.sharedKeys(controllers)
}

func (g gatherer) inventoryCopy(written time.Time) InventoryCopy {
	sum := func(path string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(g.read(path)))) }
	if info, err := os.Stat(g.host.Path(templates.InventoryFilesPath)); err == nil && info.ModTime().After(written) {
		written = info.ModTime()
	}
	return InventoryCopy{sum(templates.InventoryPath), written, sum(templates.InventoryFilesPath)}
}

// sharedKeys finds the keys that control planes share. controllers is the unit of the controller manager.
func (g gatherer) sharedKeys(controllers string) {
	g.facts.Signs = true
	if g.exists(templates.PKIDir + "/" + pki.Kubernetes.KeyFile()) {
		g.facts.CA = g.read(templates.PKIDir + "/" + pki.Kubernetes.CertFile())
	}
	hadKeys := g.facts.Database || g.exists(templates.UnitDir+"/"+templates.APIServerService)
	for _, ca := range pki.Shared() {
		files := []string{ca.KeyFile(), ca.CertFile()}
		if ca == pki.ServiceAccounts { // its public key follows from the private one
			files = files[:1]
		}
		missing := slices.DeleteFunc(files, func(file string) bool { return g.hasPEM(templates.PKIDir + "/" + file) })
		g.facts.Signs = g.facts.Signs && len(missing) == 0
		// Clusters of kubeadm and of early versions have yet to get a CA for kubelets.
		if hadKeys && (ca != pki.KubeletServing || strings.Contains(controllers, ca.KeyFile())) {
			g.facts.LostKeys = append(g.facts.LostKeys, missing...)
		}
	}
}

// hasPEM reports whether a file exists, and was neither emptied nor overwritten with other text. One that cannot be read may be intact.
func (g gatherer) hasPEM(path string) bool {
	text, err := os.ReadFile(g.host.Path(path))
	if err != nil {
		return g.exists(path)
	}
	block, _ := pem.Decode(text)
	return block != nil
}

// rotation finds the CAs that are being replaced.
func (g gatherer) rotation() {
	if !g.exists(templates.PKIDir + "/" + pki.RotationDir) {
		return
	}
	for _, ca := range pki.Shared() {
		state, replaced := pki.ReadReplacement(ca, func(file string) []byte { return []byte(g.read(templates.PKIDir + "/" + file)) })
		if !replaced {
			continue
		}
		state.Since = g.signsSince(ca)
		if g.facts.Rotation == nil {
			g.facts.Rotation = make(map[pki.CA]pki.Replacement)
		}
		g.facts.Rotation[ca] = state
	}
}

// signsSince returns since when this control plane signs with its current key of a CA. The API
// server, which signs tokens of service accounts, reads that key only when it starts. A key that is
// older than the new one has not been replaced yet, so that the start changed nothing.
func (g gatherer) signsSince(ca pki.CA) time.Time {
	written := func(ca pki.CA) time.Time {
		info, err := os.Stat(g.host.Path(templates.PKIDir + "/" + ca.KeyFile()))
		if err != nil {
			return time.Time{}
		}
		return info.ModTime().UTC()
	}
	since := written(ca)
	if ca != pki.ServiceAccounts || since.Before(written(ca.Of(pki.New))) {
		return since
	}
	started, err := step.StartTime(g.host, templates.APIServerService)
	if err != nil {
		g.facts.Problems = append(g.facts.Problems, fmt.Sprintf("read when %s was started: %v", templates.APIServerService, err))
	}
	if started.After(since) {
		return started.UTC()
	}
	return since
}

// encryption finds the keys for Secrets. A file that cannot be parsed counts as none.
func (g gatherer) encryption() {
	g.facts.Encrypts = strings.Contains(g.read(templates.UnitDir+"/"+templates.APIServerService), "--encryption-provider-config=")
	text := g.read(encryption.Path)
	if text == "" {
		return
	}
	keys, err := encryption.Parse([]byte(text))
	if err != nil {
		g.facts.Problems = append(g.facts.Problems, encryption.Path+": "+err.Error())
		return
	}
	g.facts.EncryptionKeys, g.facts.EncryptionHash = encryption.Names(keys), encryption.Hash([]byte(text))
}

func (g gatherer) reserved() {
	var config struct {
		KubeReserved struct{ Memory string } `yaml:"kubeReserved"`
	}
	if yaml.Unmarshal([]byte(g.read(templates.KubeletConfigPath)), &config) != nil {
		return // the plan replaces the file
	}
	if number, ok := strings.CutSuffix(config.KubeReserved.Memory, "Mi"); ok {
		g.facts.ReservedMiB, _ = strconv.Atoi(number)
	}
}

func (g gatherer) pools() {
	all, err := workerpool.Decode([]byte(g.read(workerpool.CopyPath)))
	if err != nil || all.Paused != "" { // most hosts have no such file
		return
	}
	for _, name := range slices.Sorted(maps.Keys(all.Pools)) {
		if len(all.Pools[name].Members) > 0 {
			g.facts.Pools = append(g.facts.Pools, name)
		}
	}
}
