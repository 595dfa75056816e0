// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestRestore loses the disks of all control planes, and makes the cluster again from one
// file.
//
//verify:cores 2
func TestRestore(t *testing.T) {
	const planes = 3
	u := newUser(t, lab.Spec{Name: "e2e-restore", Machines: lab.Standard(planes, 1, 0, 1536)})
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.kubectl(t, "create", "configmap", "kept", "--from-literal=text=before")
	u.kubectl(t, "create", "configmap", "deleted-later", "--from-literal=text=before")
	u.kubectl(t, "create", "secret", "generic", "password", "--from-literal=text=secret")
	t.Log(u.muster(t, "backup", "create", "--to", u.dir))
	file := u.backupFile(t)
	if list := u.muster(t, "etcd", "snapshots").stdout; !strings.Contains(list, "yes") {
		t.Errorf("no backup can be restored:\n%s", list)
	}
	u.kubectl(t, "delete", "configmap", "deleted-later")
	u.kubectl(t, "run", "later", "--image=muster.local/pause:3.10", "--restart=Never")

	u.refusesDamage(t, file)
	var machines []string
	for i := range planes {
		machines = append(machines, fmt.Sprintf("cp-%d", i+1))
	}
	for _, m := range machines {
		if err := u.lab.Erase(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range machines {
		if err := u.lab.Start(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	if r := u.run(t, "muster", "", "init"); r.code == 0 || !strings.Contains(r.stderr, "muster restore FILE") {
		t.Fatalf("an empty cluster was not refused: %s", r)
	}
	begin := time.Now()
	t.Log(u.muster(t, "restore", file, "--yes"))
	t.Logf("restored in %s", time.Since(begin).Round(time.Second))
	u.allReady(t, append(machines, "w-1")...)
	for _, object := range []string{"configmap/kept", "configmap/deleted-later", "secret/password"} {
		u.kubectl(t, "get", object)
	}
	u.sampleAnswers(t, "w-1", "10.77.0.21")
	// The kubelet ends what the restored cluster does not know.
	eventually(t, 2*time.Minute, "the pod from after the backup ends", func() error {
		if left := u.on(t, "w-1", "ls /var/log/pods | grep default_later || true"); left != "" {
			return fmt.Errorf("%s is there", left)
		}
		return nil
	})
	u.muster(t, "status")
}

// TestRestoreOnNewMachine has nothing but the copy of a backup on an SFTP server, and a machine with
// another address. The worker follows. MUSTER_TEST_DATABASE_MB is the size of the objects; the default is 10.
func TestRestoreOnNewMachine(t *testing.T) {
	megabytes, err := strconv.Atoi(cmp.Or(os.Getenv("MUSTER_TEST_DATABASE_MB"), "10"))
	if err != nil {
		t.Fatal(err)
	}
	memory := 2048 + 6*megabytes
	u := newUser(t, lab.Spec{Name: "e2e-new", Machines: []lab.Machine{
		{Name: "cp-1", MemoryMiB: memory}, {Name: "cp-2", MemoryMiB: memory, Spare: true}, {Name: "w-1"},
	}})
	ports := regexp.MustCompile(`(?s)name: cp-1.*?(port: \d+).*name: cp-2.*?(port: \d+)`).FindStringSubmatch(u.file(t))
	u.nameDemo(t)
	u.muster(t, "init")
	u.follow(t, "backup-and-restore.md", "Copies elsewhere", func(r *runbook) {
		hostKey := r.on(r.t, "w-1", "mkdir /srv/muster; cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub")
		r.edit(r.t, "\nhosts:", "\nbackup: {copies: [{sftp: 'sftp://root@nas.example.com/srv/muster', hostKey: "+hostKey+"}]}\nhosts:")
		r.on(r.t, "cp-1", "echo 10.77.0.21 nas.example.com >> /etc/hosts")
		printed := strings.Join(strings.Fields(r.muster(r.t, "apply").stderr), " ")
		key := regexp.MustCompile(`ecdsa-\S+ \S+ muster-backup`).FindString(printed)
		r.on(r.t, "w-1", "echo '"+key+"' >> /root/.ssh/authorized_keys")
		r.do("muster apply")
		r.do("muster status")
	})
	u.muster(t, "sample")
	u.fill(t, megabytes)
	u.kubectl(t, "create", "secret", "generic", "password", "--from-literal=text=secret")
	before := u.objects(t)
	t.Log(u.muster(t, "backup", "create"))
	var copied bytes.Buffer
	err = errors.Join(
		u.lab.Kill(t.Context(), "cp-1"), os.Remove(u.inventory), os.Remove(u.config),
		u.lab.Stream(t.Context(), "w-1", "cat $(ls /srv/muster/*.backup | tail -1)", nil, &copied),
	)
	if err := errors.Join(err, os.WriteFile(filepath.Join(u.dir, "copied.backup"), copied.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	u.follow(t, "backup-and-restore.md", "Restore on new machines", func(r *runbook) {
		r.do("muster restore FILE --yes", "FILE", "copied.backup") // writes the inventory
		r.edit(r.t, "10.77.0.11", "10.77.0.12")
		r.edit(r.t, ports[1], ports[2])
		r.do("muster restore FILE --yes", "FILE", "copied.backup")
		r.admitCopies(r.t, "cp-2")
		r.do("muster backup create") // which is copied
		r.healthy("")
	})
	u.allReady(t, "cp-1", "w-1")
	if diff := difference(before, u.objects(t)); diff != "" {
		t.Errorf("the objects have changed:\n%s", diff)
	}
	u.kubectl(t, "rollout", "restart", "deployment/hello")
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=3m")
	u.sampleAnswers(t, "w-1", "10.77.0.12")
	u.runsAgain(t, time.Minute)
}

// admitCopies lets a control plane's machine log in to the SFTP server on w-1.
func (u *user) admitCopies(t *testing.T, machine string) {
	u.on(t, machine, "echo 10.77.0.21 nas.example.com >> /etc/hosts")
	key := u.on(t, machine, "systemctl start muster-backup 2>/dev/null; cat /var/lib/muster-backup/ssh.key.pub")
	u.on(t, "w-1", "echo '"+key+"' >> /root/.ssh/authorized_keys")
}

// fill creates ConfigMaps of one megabyte each, which compress as ordinary text does.
func (u *user) fill(t *testing.T, megabytes int) {
	t.Helper()
	var objects bytes.Buffer
	random := make([]byte, 500_000)
	for i := range megabytes {
		rand.Read(random)
		fmt.Fprintf(&objects, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "large-%d"}, "data": {"text": "%x"}}`, i, random)
	}
	file := filepath.Join(t.TempDir(), "large.json")
	if err := os.WriteFile(file, objects.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	u.kubectl(t, "create", "--validate=false", "-f", file)
}

// objects lists what no controller replaces, with the UIDs, and the content of Secrets.
func (u *user) objects(t *testing.T) string {
	t.Helper()
	const kinds = "nodes,namespaces,serviceaccounts,services,deployments,roles,rolebindings,clusterroles,clusterrolebindings"
	return u.kubectl(t, "get", "-A", kinds, "-o", `jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid}{"\n"}{end}`) + "\n" +
		u.kubectl(t, "get", "secrets", "-o", `jsonpath={range .items[*]}{.metadata.name} {.data}{"\n"}{end}`) + "\n" +
		strings.Join(regexp.MustCompile(`(?m)^\S+`).FindAllString(u.kubectl(t, "get", "configmaps"), -1), "\n")
}

// backupFile returns the backup that was downloaded.
func (u *user) backupFile(t *testing.T) string {
	t.Helper()
	return onlyBackupIn(t, u.dir)
}

func onlyBackupIn(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.backup"))
	if err != nil || len(files) != 1 {
		t.Fatalf("downloaded: %q, %v", files, err)
	}
	return files[0]
}

// refusesDamage tries files that are no whole backup: the cluster serves on.
func (u *user) refusesDamage(t *testing.T, file string) {
	t.Helper()
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := append([]byte{}, whole...)
	changed[len(changed)/2]++
	for name, data := range map[string][]byte{"empty": nil, "cut": whole[:len(whole)/2], "changed": changed} {
		path := filepath.Join(u.dir, name)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		r := u.run(t, "muster", "", "restore", path, "--yes")
		if r.code == 0 || !strings.Contains(r.stderr, "no host was changed") {
			t.Errorf("%s: %s", name, r)
		}
	}
	u.kubectl(t, "get", "nodes")
}
