// SPDX-License-Identifier: Apache-2.0

// Package backup plans the backups that every control plane creates of the cluster.
//
// On hosts it owns muster-backup.timer, muster-backup.service, /etc/muster/backup.yaml,
// /etc/muster/inventory.yaml, /etc/muster/inventory-files.json, /etc/muster/backup-tokens,
// /etc/muster/hosts/backup-replicas, /var/lib/muster-backup and /run/muster-backup. On the hosts with
// replicas it owns muster-backup-replica.timer, muster-backup-replica.service,
// /etc/muster/backup-replica.json and /var/lib/muster-backup-replica. In a cluster with local volumes it also owns
// muster-volumes.service, muster-volume-controller.service, /opt/muster/restic, /var/lib/muster-volume-backups,
// /var/lib/muster-volume-work and /run/muster-volumes.
package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the backup phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "backup" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Database }

// About is the help text.
func (Phase) About() string { return "create and test backups on every control plane" }

// first is when a control plane creates its first backup after its timer has started: an
// install is complete by then.
const first = 10 * time.Minute

const inventoryPart = "inventory"

// InventoryFiles are the contents of the files that the inventory refers to.
type InventoryFiles struct {
	Audit  string `json:"audit,omitempty"`
	OIDCCA string `json:"oidcCA,omitempty"`
	// Manifests are those of the pod network, in the inventory's order.
	Manifests []string `json:"manifests,omitempty"`
	// RegistryCAs are by the name of the registry.
	RegistryCAs map[string]string `json:"registryCAs,omitempty"`
	// Attachments has an index of Contents for each of inventory.Inventory.Attachments.
	Attachments []int    `json:"attachments,omitempty"`
	Contents    [][]byte `json:"contents,omitempty"`
	// Public has the indexes in Attachments of the sources that give a file on the hosts the mode 0644.
	Public []int `json:"public,omitempty"`
}

// inventoryFiles returns what the inventory refers to.
func inventoryFiles(inv inventory.Inventory) InventoryFiles {
	files := InventoryFiles{Audit: inv.API.Audit.Text, OIDCCA: inv.API.OIDC.CA.Text, RegistryCAs: make(map[string]string)}
	for _, f := range inv.Network.Manifests {
		files.Manifests = append(files.Manifests, f.Text)
	}
	for _, s := range inv.Registries.Servers {
		if s.CA.Text != "" {
			files.RegistryCAs[s.Name] = s.CA.Text
		}
	}
	index := make(map[string]int)
	for i, a := range inv.Attachments() {
		if !a.Private && inv.GivesMode(a.Path) {
			files.Public = append(files.Public, i)
		}
		if _, known := index[a.Text]; !known {
			index[a.Text], files.Contents = len(files.Contents), append(files.Contents, []byte(a.Text))
		}
		files.Attachments = append(files.Attachments, index[a.Text])
	}
	return files
}

// EncodeFiles returns the content of templates.InventoryFilesPath.
func EncodeFiles(inv inventory.Inventory) []byte {
	text, _ := json.Marshal(inventoryFiles(inv)) // it has only strings, numbers and bytes
	return text
}

// CopiesInventory reports whether a task only copies the inventory to a control plane, with the names of
// the hosts that keep replicas. A host that joins changes that.
func CopiesInventory(t plan.Task) bool { return t.Phase == Phase{}.Name() && t.Part == inventoryPart }

// Configures reports whether a task sets up the backups of a control plane.
func Configures(t plan.Task) bool { return t.Phase == Phase{}.Name() && t.Part == "" }

// ForJoin also copies the inventory. A control plane that does not answer gets its copy later.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	_, asked := j.Facts[t.Host]
	return t, j.NewControlPlane && j.Serves(t.Host) || asked && CopiesInventory(t)
}

// Plan configures all control planes. Without a key to encrypt to there are no backups.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	if len(c.BackupRecipients) == 0 {
		return nil, nil
	}
	replicaHosts := c.ReplicaHosts()
	tasks, err := p.replicas(c, replicaHosts)
	if err != nil {
		return nil, err
	}
	servers := c.ControlPlanes()
	for i, h := range servers {
		programs, err := c.On(h).Programs("muster-etcd")
		if err != nil {
			return nil, err
		}
		files, err := files(c, h, first+time.Duration(i)*c.Backup.Every/time.Duration(len(servers)))
		if err != nil {
			return nil, err
		}
		source := step.List{
			step.File{Path: templates.InventoryPath, Mode: 0o600, Data: string(c.Source)},
			step.File{Path: templates.InventoryFilesPath, Mode: 0o600, Data: string(EncodeFiles(c.Inventory))},
			replicaList(replicaHosts),
		}
		needs := []plan.ID{cert.Task(h.Name)}
		member := append(etcd.Before(c, h), needs...) // which uses the same program
		if c.OwnEvents() {
			member = append(member, controlplane.Events(h.Name))
		}
		tasks = append(tasks,
			plan.Task{Host: h.Name, Phase: p.Name(), Part: inventoryPart, Steps: source, Needs: needs},
			plan.Task{Host: h.Name, Phase: p.Name(), Steps: append(slices.Concat(programs.Stage, programs.Use, files), units.Backup().Step()), Needs: member},
		)
	}
	volumes, err := p.volumes(c)
	return append(tasks, volumes...), err
}

func files(c phases.Cluster, h inventory.Host, begin time.Duration) (step.List, error) {
	config := config(c, h)
	text, err := config.Render()
	if err != nil {
		return nil, fmt.Errorf("backups of %s: %w", h.Name, err)
	}
	units, err := phases.Files(
		phases.PathAndTemplate{Path: phases.Unit(templates.BackupService), Template: templates.BackupUnit{Directories: directories(c.Backup), Reads: reads(config)}},
		phases.PathAndTemplate{Path: phases.Unit(templates.BackupTimer), Template: templates.BackupSchedule{First: begin, Every: c.Backup.Every}},
	)
	return slices.Concat(tokens(c, h), step.List{
		step.Directory{Path: templates.BackupDir, Mode: 0o700, Whole: true},
		step.File{Path: templates.BackupConfigPath, Mode: 0o600, Data: string(text)},
	}, units), err
}

// tokens returns the steps for the tokens that a control plane lacks. Once it has them, the plan is the same
// for operators with and without the private keys.
func tokens(c phases.Cluster, h inventory.Host) step.List {
	steps := step.List{step.Directory{Path: backup.TokenDir, Mode: 0o700, Whole: true}}
	for _, token := range c.BackupTokens {
		if !slices.Contains(c.Facts[h.Name].BackupTokens, token.Path()) {
			steps = append(steps, step.File{Path: token.Path(), Mode: 0o600, Data: string(token)})
		}
	}
	return steps
}

func config(c phases.Cluster, h inventory.Host) backup.Config {
	client := pki.APIServerEtcdClient()
	b := backup.Config{
		Cluster: c.Cluster(), Host: h.Name, Directory: templates.BackupDir, Keep: c.Backup.Keep, Recipients: c.BackupRecipients,
		Files: Files(), Metrics: templates.BackupMetricsPath,
		Etcd: backup.Etcd{
			Endpoints: etcd.MemberURLs(c), Cert: phases.PKI(client.CertFile()), Key: phases.PKI(client.KeyFile()), CA: phases.PKI(pki.Etcd.CertFile()),
		},
		Versions: backup.Versions{Kubernetes: c.Kubernetes, Emulated: string(c.Emulate), Muster: version.Version},
	}
	for i, place := range c.Backup.Copies {
		t := target(i, place)
		t.Keep = cmp.Or(place.Keep, c.Backup.Keep)
		t.S3 = bucket(place, c.Proxy)
		b.Copies = append(b.Copies, t)
	}
	return b
}

// directories are those of the host that get copies.
func directories(b inventory.Backup) []string {
	var all []string
	for _, place := range b.Copies {
		if place.Directory != "" {
			all = append(all, place.Directory)
		}
	}
	return all
}

// reads returns the files and directories that a backup with a configuration reads.
func reads(b backup.Config) []string {
	all := []string{b.Etcd.Cert, b.Etcd.Key, b.Etcd.CA}
	for _, pattern := range b.Files {
		all = append(all, strings.TrimSuffix(pattern, "/*"))
	}
	for _, t := range b.Copies {
		if t.S3 != nil {
			all = append(all, t.S3.Credentials)
		}
		if t.S3 != nil && t.S3.CA != "" {
			all = append(all, t.S3.CA)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Files are patterns of what a backup has besides the database: what all control planes
// share, the inventory and the tokens.
func Files() []string {
	paths := []string{templates.InventoryPath, templates.InventoryFilesPath, backup.TokenDir + "/*", encryption.Path}
	for _, ca := range pki.Shared() {
		paths = append(paths, phases.PKI(ca.CertFile()), phases.PKI(ca.KeyFile()))
	}
	return append(paths, phases.PKI(pki.RotationDir)+"/*") // only while CAs are replaced
}

// Includes reports whether a file is one of Files.
func Includes(file string) bool {
	return slices.ContainsFunc(Files(), func(pattern string) bool {
		matches, err := path.Match(pattern, file)
		return err == nil && matches
	})
}

// target converts a place that the inventory has checked.
func target(i int, place inventory.BackupCopy) backup.Target {
	t := backup.Target{Name: fmt.Sprintf("copy-%d", i+1), Directory: place.Directory}
	if u, err := url.Parse(place.SFTP); err == nil && place.SFTP != "" {
		t.SFTP = &backup.SFTP{
			Address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "22")), User: u.User.Username(), Directory: u.Path, HostKeys: []string{place.HostKey},
		}
	}
	return t
}
