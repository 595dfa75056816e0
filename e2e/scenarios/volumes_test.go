// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/e2e/databases"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/lab"
)

var volumeBackups = flag.Int("backups", 50, "how many backups TestVolumes judges")

// TestVolumes loses and moves the volumes of real databases.
//
//verify:uses internal/bundle/modules/local-path-provisioner internal/bundle/modules/restic
func TestVolumes(t *testing.T) {
	u := newUser(t, volumesLab())
	u.installDatabases(t)
	for _, part := range u.volumeParts() {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

func volumesLab() lab.Spec {
	machines := lab.Standard(1, 2, 0, 1536)
	machines[0].Roles = []string{"control-plane", "etcd", "worker"}
	return lab.Spec{Name: "e2e-volumes", Machines: machines}
}

type volumePart struct {
	name string
	run  func(*testing.T)
}

func (u *user) volumeParts() []volumePart {
	return []volumePart{
		{"backups under load", u.backupsUnderLoad},
		{"a killed service leaves no pod frozen", u.killedWhileFrozen},
		{"a move", func(t *testing.T) {
			u.losesNothing(t, func() { u.muster(t, "volumes", "move", "pg-db-0", "--to", u.otherWorker(t), "--yes") })
		}},
		{"a restore", u.restoreVolume},
		{"killed at each step", u.killedAtEachStep},
		{"a deleted namespace", u.deletedNamespace},
		{"a dead disk", u.deadDisk},
		{"a retired server", u.retiredServer},
		{"new machines", u.volumesOnNewMachines},
	}
}

func (u *user) installDatabases(t *testing.T) {
	archive := filepath.Join(u.dir, "databases.tar")
	must(t, databases.Image{Name: "shop/databases:1"}.Write(t.Context(), archive))
	u.muster(t, "bundle", "build", "--addons", "local-path")
	u.muster(t, "bundle", "extract", "restic", "--to", u.dir)
	u.edit(t, "\nhosts:", "\nimages: ["+archive+"]\nbackup: {keep: 60}\naddons: {local-path: {}}\nhosts:")
	u.muster(t, "init")
	u.kubectl(t, "apply", "-f", u.fileWith(t, shopDatabases))
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/client", "--timeout=5m")
	u.databaseServes(t)
	eventually(t, 5*time.Minute, "the load runs, and the volumes have their first backups", func() error {
		list := u.muster(t, "volumes", "list").stdout
		if strings.Contains(list, "none") || !strings.Contains(u.kubectl(t, "logs", "client", "--container=load"), "done in") {
			return errors.New(list)
		}
		return nil
	})
}

func (u *user) databaseNode(t *testing.T) string {
	return u.kubectl(t, "get", "-n", "shop", "pod/db-0", "-o", "jsonpath={.spec.nodeName}")
}

func (u *user) otherWorker(t *testing.T) string {
	if u.databaseNode(t) == "w-1" {
		return "w-2"
	}
	return "w-1"
}

// backUpVolumes is `muster backup create` without the backup of the cluster.
func (u *user) backUpVolumes(t *testing.T) string {
	out := u.on(t, "cp-1", `echo '{"kind": "backup"}' | /opt/muster/bin/muster-storage task`)
	return out[strings.LastIndex(out, "\n")+1:]
}

// backupsUnderLoad restores each backup as the manual says, with only the backup key and restic.
func (u *user) backupsUnderLoad(t *testing.T) {
	acknowledged := map[string][]int{} // by claim, the newest first
	for range *volumeBackups {
		acknowledged["shop/pg-db-0"] = slices.Insert(acknowledged["shop/pg-db-0"], 0, u.acknowledged(t))
		acknowledged["shop/lite-db-0"] = slices.Insert(acknowledged["shop/lite-db-0"], 0, slices.Max(u.numbers(t, "-n", "shop", "db-0", "--container=sqlite", "--tail=3")))
		if result := u.backUpVolumes(t); !strings.Contains(result, `"stage":"done"`) {
			t.Fatal(result)
		}
	}
	t.Log(u.muster(t, "volumes", "list", "pg-db-0").stdout)
	hooks := u.kubectl(t, "exec", "-n", "shop", "db-0", "--container=postgres", "--", "sh", "-c", "while read l; do echo $l; done < /dev/shm/hooks")
	if strings.Count(hooks, "pre\npost") < *volumeBackups {
		t.Errorf("the hooks have run as %q", hooks)
	}
	dir := t.TempDir()
	u.muster(t, "backup", "download", "--volumes", "--to", dir)
	saved, err := backups.SavedVolumes(dir)
	must(t, err)
	judged := 0
	for _, v := range saved {
		judge := map[string]func(*testing.T, string, int) error{"shop/pg-db-0": judgePostgres, "shop/lite-db-0": judgeSQLite}[v.Claim]
		for i, transaction := range acknowledged[v.Claim] {
			judged++
			b := v.Backups[i]
			err := u.withSnapshot(t, v.Dir, b.Snapshot, func(volume string) error { return judge(t, volume, transaction) })
			if err != nil || b.PauseSeconds > 2 || b.PauseSeconds == 0 {
				t.Errorf("%s: %+v: %v", v.Claim, b, err)
			}
		}
	}
	if judged != 2**volumeBackups {
		t.Errorf("%d backups were judged", judged)
	}
}

func (u *user) withSnapshot(t *testing.T, repository, snapshot string, use func(volume string) error) error {
	keys, err := backup.LoadIdentities(filepath.Join(u.dir, ".config/muster/backup.key"))
	must(t, err)
	passwords, _ := filepath.Glob(repository + "/passwords/*") // the pattern is valid
	encrypted, err := os.ReadFile(passwords[0])
	must(t, err)
	password, err := age.Decrypt(bytes.NewReader(encrypted), keys...)
	must(t, err)
	dir, err := os.MkdirTemp("", "volume") // the directory of a test is closed to PostgreSQL's user
	must(t, errors.Join(err, os.Chmod(dir, 0o755)))
	defer os.RemoveAll(dir)
	cmd := exec.CommandContext(t.Context(), filepath.Join(u.dir, "restic"), "--repo", repository, "--no-cache", "restore", snapshot, "--sparse", "--target", dir)
	cmd.Stdin = password
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return use(dir + "/volume")
}

func (u *user) killedWhileFrozen(t *testing.T) {
	node := u.databaseNode(t)
	// The loop has only builtins, so that it is quick enough.
	u.on(t, node, `systemd-run --unit killer --collect sh -c 'p=$(systemctl show -P MainPID muster-volumes)
		while set -- /run/muster-volumes/*.slice; do read -r on < "$1/cgroup.freeze" && test $on = 1 && exec kill -KILL $p; done 2>/dev/null'`)
	if result := u.backUpVolumes(t); !strings.Contains(result, "does not answer") {
		t.Fatalf("the service was not killed during the pause: %s", result)
	}
	u.databaseServes(t)
	eventually(t, time.Minute, "nothing is left of the backup", func() error {
		if left := u.on(t, node, "find /run/muster-volumes /var/lib/muster-volumes -mindepth 1 -maxdepth 1 ! -name 'pvc-*'"); left != "" {
			return errors.New(left)
		}
		return nil
	})
	if status := u.run(t, "muster", "", "status"); !strings.Contains(strings.Join(strings.Fields(status.stdout), " "), "backups of the volume shop/") {
		t.Errorf("status does not report the failure: %s", status)
	}
	u.muster(t, "backup", "create")
}

// losesNothing checks that the database continues after its last acknowledged transaction. It would acknowledge a lost number again.
func (u *user) losesNothing(t *testing.T, change func()) {
	u.databaseServes(t)
	since := "--since-time=" + time.Now().Add(-2*time.Second).UTC().Format(time.RFC3339)
	change()
	u.databaseServes(t)
	all := u.numbers(t, "client", "--container=acknowledged", since)
	for i := 1; i < len(all); i++ {
		if all[i] <= all[i-1] {
			t.Fatalf("transaction %d is acknowledged after %d", all[i], all[i-1])
		}
	}
}

// setsBack checks that a change returns the database to a new backup: it has a mark from before that, and none from after.
func (u *user) setsBack(t *testing.T, change func()) {
	mark := strconv.FormatInt(time.Now().Unix(), 10)
	u.sql(t, "create table if not exists marks (mark text); delete from marks; insert into marks values ('"+mark+"')")
	u.muster(t, "backup", "create")
	u.sql(t, "insert into marks values ('too late')")
	change()
	u.databaseServes(t)
	if got := u.sql(t, "select mark from marks"); got != mark {
		t.Fatalf("the marks are %q, want %q", got, mark)
	}
}

func (u *user) sql(t *testing.T, statement string) string {
	return u.kubectl(t, "exec", "-n", "shop", "db-0", "--container=postgres", "--", "psql", "-h", "127.0.0.1", "-qAtc", statement)
}

func (u *user) restoreVolume(t *testing.T) {
	u.setsBack(t, func() { t.Log(u.muster(t, "volumes", "restore", "shop/pg-db-0", "--yes")) })
	if kept := u.on(t, u.databaseNode(t), "grep -rl 'too late' /var/lib/muster-volumes/*.replaced-*/pg/base"); kept == "" {
		t.Error("the data that was replaced is not kept")
	}
	t.Log(u.muster(t, "volumes", "list").stdout)
}

// killedAtEachStep kills the controller or the nodes' services after each report. A task may fail then, and the next one has to succeed.
func (u *user) killedAtEachStep(t *testing.T) {
	random := rand.New(rand.NewPCG(*campaignSeed, 6))
	killed := func(t *testing.T, at string, args ...string) {
		unit, hosts := "muster-volume-controller", []string{"cp-1"}
		if random.IntN(2) == 0 {
			unit, hosts = "muster-volumes", []string{"cp-1", "w-1", "w-2"}
		}
		kill := func(*os.Process) {
			for _, host := range hosts {
				_, _ = u.hosts.Run(t.Context(), host, "systemctl kill --signal KILL "+unit) // it may be restarting
			}
		}
		r := u.runUntil(t, at, kill, "muster", append(args, "--yes")...)
		t.Logf("%s killed at %q: %s", unit, at, r)
		if r.code != 0 {
			u.databaseServes(t)
			u.muster(t, append(args, "--yes")...)
		}
	}
	for _, at := range []string{"copying", "to end", "starting the pods"} {
		to := u.otherWorker(t)
		u.losesNothing(t, func() { killed(t, at, "volumes", "move", "pg-db-0", "--to", to) })
		if on := u.databaseNode(t); on != to {
			t.Fatalf("the database is on %s after a move to %s", on, to)
		}
	}
	for _, at := range []string{"restoring", "to end"} {
		u.setsBack(t, func() { killed(t, at, "volumes", "restore", "pg-db-0") })
	}
}

// restoreAfterNewClaims deletes the namespace and applies its manifests again, which gives it empty volumes. Then it follows the advice of the restore.
func (u *user) restoreAfterNewClaims(t *testing.T, file string) {
	u.sql(t, "create table survivor as select 'the last write' as mark")
	u.kubectl(t, "delete", "namespace", "shop")
	u.kubectl(t, "apply", "-f", u.fileWith(t, shopDatabases))
	u.kubectl(t, "wait", "-n", "shop", "pvc", "--all", "--for=jsonpath={.status.phase}=Bound", "--timeout=5m")
	u.muster(t, "backup", "create")
	if r := u.run(t, "muster", "", "volumes", "restore", "shop/pg-db-0", "--yes"); r.code == 0 || !strings.Contains(r.stderr, "several claims") {
		t.Fatalf("a restore without a choice: %s", r)
	}
	r := u.run(t, "muster", "", "restore", file, "--namespace", "shop", "--yes")
	advice := regexp.MustCompile(`restore\s+(shop/\S+)\s+--at\s+(\w+)`).FindAllStringSubmatch(r.stderr[max(0, strings.LastIndex(r.stderr, "not all of its data")):], -1)
	if r.code == 0 || len(advice) == 0 {
		t.Fatalf("the restore of the namespace: %s", r)
	}
	for _, command := range advice {
		t.Log(u.muster(t, "volumes", "restore", command[1], "--at", command[2], "--yes"))
	}
	t.Log(u.muster(t, "volumes", "list", "shop/pg-db-0"))
	u.databaseServes(t)
	if got := u.sql(t, "select mark from survivor"); got != "the last write" {
		t.Errorf("the database has %q", got)
	}
}

func (u *user) deletedNamespace(t *testing.T) {
	u.muster(t, "backup", "create", "--to", u.dir)
	files, _ := filepath.Glob(u.dir + "/*.backup") // the pattern is valid
	file := slices.Max(files)
	u.losesNothing(t, func() {
		u.kubectl(t, "delete", "namespace", "shop")
		u.kubectl(t, "create", "configmap", "later")
		t.Log(u.muster(t, "restore", file, "--namespace", "shop", "--yes"))
	})
	u.kubectl(t, "delete", "configmap", "later")
	t.Log(u.muster(t, "restore", file, "--namespace", "shop", "--as", "past", "--yes"))
	if pods := u.kubectl(t, "get", "pods", "-n", "past", "-o", "name"); pods != "" {
		t.Errorf("the copy runs %s", pods)
	}
	u.kubectl(t, "scale", "-n", "past", "statefulset/db", "--replicas=1")
	eventually(t, 4*time.Minute, "the copy has the database", func() error {
		if r := u.run(t, "kubectl", "", "exec", "-n", "past", "db-0", "--container=postgres", "--", "psql", "-h", "127.0.0.1", "-c", "select max(id) from acknowledged"); r.code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
	u.kubectl(t, "delete", "namespace", "past")
	u.restoreAfterNewClaims(t, file)
	// Deleted volumes without a backup would stop the removal of their hosts.
	for line := range strings.Lines(u.kubectl(t, "get", "pv", "--no-headers")) {
		if strings.Contains(line, "Released") {
			u.kubectl(t, "delete", "pv", strings.Fields(line)[0], "--wait=false")
		}
	}
}

func (u *user) deadDisk(t *testing.T) {
	node := u.databaseNode(t)
	u.setsBack(t, func() {
		must(t, errors.Join(u.lab.Erase(t.Context(), node), u.lab.Start(t.Context(), node)))
		if r := u.muster(t, "replace", node, "--dry-run"); !strings.Contains(strings.Join(strings.Fields(r.String()), " "), "the writes to the volume shop/pg-db-0") {
			t.Errorf("the dry run does not say how old the backup is: %s", r)
		}
		t.Log(u.muster(t, "replace", node, "--yes"))
	})
}

// retiredServer removes the node of the database, and then loses the next one.
func (u *user) retiredServer(t *testing.T) {
	retired, next := u.databaseNode(t), u.otherWorker(t)
	u.kubectl(t, "cordon", "cp-1")
	u.losesNothing(t, func() { t.Log(u.muster(t, "remove", retired, "--yes")) })
	u.kubectl(t, "uncordon", "cp-1")
	u.setsBack(t, func() {
		must(t, u.lab.Kill(t.Context(), next))
		t.Log(u.muster(t, "remove", "--dead", next, "--yes"))
	})
	first, _, _ := strings.Cut(u.file(t), "  - name: w-1\n")
	must(t, os.WriteFile(u.inventory, []byte(first), 0o600))
}

func (u *user) volumesOnNewMachines(t *testing.T) {
	u.sql(t, "delete from marks; insert into marks values ('the last one')")
	var reset struct{ Backups []struct{ Path string } }
	must(t, json.Unmarshal([]byte(u.muster(t, "reset", "--yes", "-o", "json").stdout), &reset))
	if left := u.on(t, "cp-1", "find /var/lib /run /opt -maxdepth 1 -name 'muster*' ! -name muster-lab"); left != "" {
		t.Errorf("the reset leaves %s", left)
	}
	alone := filepath.Join(t.TempDir(), "alone.backup")
	must(t, os.Symlink(reset.Backups[0].Path, alone))
	u.endsWith(t, 0, "restore --yes "+alone, "shop/pg-db-0", "is lost")
	if started := u.kubectl(t, "get", "pods", "-n", "shop", "-o", "jsonpath={..containerStatuses[*].state.running}"); started != "" {
		t.Errorf("the database runs without its volumes: %s", started)
	}
	u.endsWith(t, 0, "restore --yes "+reset.Backups[0].Path, "shop/pg-db-0", "with its data of")
	u.kubectl(t, "rollout", "status", "-n", "shop", "statefulset/db", "--timeout=5m")
	u.databaseServes(t)
	if got := u.sql(t, "select mark from marks"); got != "the last one" {
		t.Errorf("the marks are %q", got)
	}
}
