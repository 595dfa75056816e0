// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/system/mountinfo"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// Data is a data directory of the cluster that already holds files.
type Data struct {
	Path  string
	Holds []string // names in it, at most three
	What  string   // what it is and whose, if known
	Mount bool     // a file system of its own
}

// DropIn is a systemd drop-in for a unit name that muster uses.
type DropIn struct {
	Path string
	// Keys are its settings that decide which program runs, and how.
	Keys []string
}

// Way is a connection between two hosts that a cluster needs.
type Way struct {
	From, To string // host names
	Port     int
	Network  string // tcp, udp, or Large
	For      string // the service that listens
	Cause    string // why packets do not get through
	Spare    bool   // the cluster works without it at present
}

// Large is the Network of a connection that only small packets get through.
const Large = "large packets"

// foreignUnits belong to other installers or to packages of a distribution.
var foreignUnits = []string{
	"k3s", "k3s-agent", "rke2-server", "rke2-agent", "k0scontroller", "k0sworker", "snap.microk8s.daemon-kubelite",
	"kubelet", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "flanneld", "calico-node", "cilium",
	"docker", "docker.socket", "cri-docker", "crio", "etcd", "containerd",
}

func (g gatherer) cluster(ctx context.Context) {
	g.facts.Mark = g.read(ClusterFile)
	g.facts.Cluster = ClusterOf(g.facts.Mark)
	g.networks()
	if g.facts.Cluster != "" {
		g.facts.Installed = slices.DeleteFunc(units.Units(units.All()), func(unit string) bool { return !g.exists(templates.UnitDir + "/" + unit) })
		g.facts.ArchivedImages = g.exists(hoststep.ArchivedImagesPath)
	} else {
		g.facts.MarkLost = g.exists(templates.UnitDir + "/" + templates.RenewTimer)
		g.left()
	}
	g.dropIns()
	g.firewall(ctx)
	own := units.Units(units.All())
	for _, name := range foreignUnits {
		if filepath.Ext(name) != ".socket" {
			name += ".service"
		}
		if g.facts.Cluster != "" && slices.Contains(own, name) {
			continue
		}
		state, err := g.host.Units.State(ctx, name)
		if err != nil {
			g.facts.Problems = append(g.facts.Problems, err.Error())
			return
		}
		if state.Enabled || state.Active {
			g.facts.Foreign = append(g.facts.Foreign, name)
		}
	}
}

// dataDirs are the data directories of the cluster's programs.
var dataDirs = []string{
	templates.EtcdDataDir, templates.KubeletDir, ContainerdDir, templates.KubernetesDir,
	// Other installers' own directories are not in the way, but show which
	// installer it was.
	"/var/lib/rancher/k3s", "/var/lib/rancher/rke2", "/var/lib/k0s", "/var/snap/microk8s",
}

func (g gatherer) left() {
	for _, dir := range dataDirs {
		if g.holdsFile(dir) {
			g.facts.Left = append(g.facts.Left, g.data(dir))
		}
	}
}

func (g gatherer) data(dir string) Data {
	known := slices.DeleteFunc([]string{g.clue(dir), g.owner(dir), g.written(dir)}, func(s string) bool { return s == "" })
	names := g.names(dir)
	return Data{Path: dir, Holds: names[:min(3, len(names))], What: strings.Join(known, ", "), Mount: g.isMount(dir)}
}

// clues are files that identify the former owner of a directory, the most
// reliable first.
var clues = []struct{ dir, file, what string }{
	{templates.EtcdDataDir, "member/snap/db", "the database of another etcd"},
	{templates.KubernetesDir, "kubeadm-config.yaml", "of a cluster made by kubespray"},
	{templates.KubernetesDir, "manifests/*.yaml", "of a cluster made by kubeadm"},
	{templates.KubernetesDir, "admin.conf", "of a cluster made by kubeadm"},
	{templates.KubernetesDir, "kubelet.conf", "of another cluster's node"},
	{templates.KubernetesDir, "pki/ca.crt", "of another cluster"},
	{templates.KubeletDir, "kubeadm-flags.env", "of a node made by kubeadm"},
	{templates.KubeletDir, "pods/*", "pods of another cluster's node"},
	{templates.KubeletDir, "config.yaml", "of another cluster's node"},
	{ContainerdDir, "io.containerd.metadata.v1.bolt/meta.db", "images and containers of another containerd"},
}

// clue returns what a directory holds, and whose it is.
func (g gatherer) clue(dir string) string {
	for _, c := range clues {
		if c.dir != dir {
			continue
		}
		if found, err := filepath.Glob(g.host.Path(dir + "/" + c.file)); err == nil && len(found) > 0 {
			return c.what
		}
	}
	return ""
}

// owner returns the owner of the files in a directory, unless it is root.
func (g gatherer) owner(dir string) string {
	for _, path := range append(g.under(dir), dir) {
		info, err := os.Lstat(g.host.Path(path))
		if err != nil {
			continue
		}
		uid := info.Sys().(*syscall.Stat_t).Uid
		if uid == 0 || int(uid) == os.Getuid() {
			continue
		}
		id := strconv.Itoa(int(uid))
		if u, err := user.LookupId(id); err == nil {
			return "owned by " + u.Username
		}
		return "owned by user " + id
	}
	return ""
}

// written returns when an entry near the top was last created or deleted.
func (g gatherer) written(dir string) string {
	var last time.Time
	for _, pattern := range []string{"", "*", "*/*"} {
		found, err := filepath.Glob(g.host.Path(dir + "/" + pattern))
		if err != nil {
			continue
		}
		for _, path := range found[:min(100, len(found))] {
			if info, err := os.Lstat(path); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	if last.IsZero() {
		return ""
	}
	return "last written " + last.UTC().Format(time.DateOnly)
}

// budget is how many names a search reads before it assumes that there are files.
const budget = 10_000

// holdsFile reports whether there is anything but directories below a path: an
// empty disk has its lost+found, and uninstallers leave empty directories.
func (g gatherer) holdsFile(dir string) bool {
	looked := 0
	found := errors.New("found")
	root := g.host.Path(dir)
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		looked++
		switch {
		case err != nil && path == root:
			return filepath.SkipAll // does not exist
		case err != nil:
			return found // assume files in a directory that cannot be read
		case d.IsDir() && d.Name() == "lost+found":
			return filepath.SkipDir
		case !d.IsDir(), looked > budget:
			return found
		}
		return nil
	})
	return errors.Is(err, found)
}

// isMount reports whether a directory is a mount point: its device differs from
// its parent's, or it is a bind mount of the same file system. Neither can be
// renamed.
func (g gatherer) isMount(dir string) bool {
	points, _ := mountinfo.Points(strings.NewReader(g.read("/proc/self/mountinfo"))) // without them the devices decide
	if slices.Contains(points, dir) {
		return true
	}
	own, err := os.Stat(g.host.Path(dir))
	parent, perr := os.Stat(g.host.Path(filepath.Dir(dir)))
	return err == nil && perr == nil && own.Sys().(*syscall.Stat_t).Dev != parent.Sys().(*syscall.Stat_t).Dev
}

// networks lists the files that the runtime would use to configure the pod
// network: it takes the first one by name (max_conf_num of containerd).
func (g gatherer) networks() {
	g.facts.FormerCNIDir = strings.Contains(g.head(templates.ContainerdConfigPath), templates.CNIConfDir)
	for dir, found := range map[string]*[]string{templates.CNIConfDir: &g.facts.CNI, templates.CustomCNIConfDir: &g.facts.CustomCNI} {
		for _, path := range g.under(dir) {
			if slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(path)) && filepath.Base(path) != filepath.Base(templates.PodConflistPath) {
				*found = append(*found, path)
			}
		}
	}
}

// unitDirs are where systemd looks for drop-ins (systemd.unit(5)).
var unitDirs = []string{
	"/etc/systemd/system.control", "/run/systemd/system.control", "/etc/systemd/system", "/run/systemd/system",
	"/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system",
}

func (g gatherer) dropIns() {
	seen := map[string]bool{} // /lib may be a link to /usr/lib
	for _, unit := range units.Units(units.All()) {
		for _, dir := range unitDirs {
			for _, path := range g.under(dir + "/" + unit + ".d") {
				real, err := filepath.EvalSymlinks(g.host.Path(path))
				name := unit + "/" + filepath.Base(path)
				hidden := g.facts.Cluster != "" && seen[name] // as an adoption hides those of packages
				seen[name] = true
				if err != nil || hidden || seen[real] || filepath.Ext(path) != ".conf" {
					continue
				}
				seen[real] = true
				if text := g.head(path); !onlyComments(text) {
					g.facts.DropIns = append(g.facts.DropIns, DropIn{path, deciding(text)})
				}
			}
		}
	}
}

// onlyComments reports whether a unit file sets nothing, like the drop-ins that an adoption writes.
func onlyComments(text string) bool {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' && line[0] != ';' {
			return false
		}
	}
	return true
}

// deciding lists the settings in a unit file that decide which program runs, and
// how. Limits and the like are not listed.
func deciding(text string) []string {
	var keys []string
	for line := range strings.Lines(text) {
		key, _, ok := strings.Cut(strings.TrimSpace(line), "=")
		key = strings.TrimSpace(key)
		decides := strings.HasPrefix(key, "Exec") || slices.Contains([]string{"Type", "User", "RootDirectory", "EnvironmentFile", "Requires", "BindsTo"}, key)
		if ok && decides && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// PrecedingCNI returns the configurations that containerd prefers to that of muster's pod network.
func (f Facts) PrecedingCNI() []string {
	return slices.DeleteFunc(slices.Clone(f.CustomCNI), func(name string) bool { return name > templates.PodConflistPath })
}
