// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestSlips makes an operator's mistakes, and causes faults that leave all services running. Nothing may be
// lost, status has to name each fault, and the remedy that it prints has to work.
//
//verify:uses internal/bundle/modules/local-path-provisioner
func TestSlips(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-slips", Machines: lab.Standard(1, 1, 0, 2048)})
	share := t.TempDir()
	must(t, os.WriteFile(filepath.Join(share, "shared"), nil, 0o600))
	u.on(t, "w-1", "mkdir /srv/share && mount -t hostfs -o "+share+" none /srv/share && test -e /srv/share/shared")
	u.muster(t, "init")
	if r := u.muster(t, "status"); !strings.Contains(r.stdout, "The newest backup is") || strings.Contains(r.stderr, "warning") {
		t.Errorf("after init: %s", r)
	}
	u.muster(t, "sample")
	inOrder(t, []part{
		{"a webhook without a server", u.deadWebhook},
		{"a scheduler that hangs", u.idleScheduler},
		{"a deleted Node", u.deletedNode},
		{"large pods", u.largePods},
		{"lost keys", u.lostKeys},
		{"a reset is undone, with a webhook in the backup", u.undoReset},
		{"an outdated inventory", u.outdatedInventory},
		{"a renamed host", u.renamedHost},
		{"a removal spares a shared file system", func(t *testing.T) { u.sparesShare(t, share) }},
	})
}

// remedy runs muster, which must fail with a text, and returns the first command that it prints after that, or for its cause.
func (u *user) remedy(t *testing.T, fault string, args ...string) []string {
	t.Helper()
	r := u.run(t, "muster", "", args...)
	t.Log(r)
	for paragraph := range strings.SplitSeq(r.stdout, "\n\n") {
		if cause, symptoms, _ := strings.Cut(paragraph, "symptoms:"); strings.Contains(strings.Join(strings.Fields(symptoms), " "), fault) {
			r.stdout = fault + cause
			break
		}
	}
	found := regexp.MustCompile(regexp.QuoteMeta(fault) + "[^`]*`([^`]+)`").FindStringSubmatch(strings.Join(strings.Fields(r.stdout+r.stderr), " "))
	if r.code == 0 || found == nil {
		t.Fatalf("want %q and a command", fault)
	}
	return strings.Fields(found[1])
}

func (u *user) outdatedInventory(t *testing.T) {
	older := u.fileWith(t, u.file(t))
	u.edit(t, "\nhosts:", "\nbackup: {keep: 20}\naddons: {local-path: {directories: [/srv/share/volumes]}}\nhosts:")
	u.muster(t, "bundle", "build")
	u.muster(t, "apply")
	u.refused(t, "takes away: - add-on local-path - up to 12 backups", "plan", "-f", older)
	u.refused(t, "--delete-backups", "apply", "-f", older, "--yes")
	u.kubectl(t, "get", "storageclass", "local-path")
}

func (u *user) renamedHost(t *testing.T) {
	u.kubectl(t, "apply", "-f", "testdata/slips-volume.yaml")
	u.kubectl(t, "wait", "pod/writer", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=5m")
	renamed := u.fileWith(t, strings.Replace(u.file(t), "name: w-1", "name: w-9", 1))
	for _, args := range [][]string{{"remove", "w-9"}, {"reset", "w-9"}, {"reset"}, {"apply"}} {
		u.refused(t, "the machine at this address is w-1", append(args, "-f", renamed, "--yes")...)
	}
	if r := u.muster(t, "reset", "w-1", "--delete-local-data", "--dry-run"); !strings.Contains(r.stdout, "the volume default/data (10Mi) on w-1") {
		t.Error(r)
	}
	u.on(t, "w-1", "systemctl is-active kubelet && test -e /srv/share/volumes/*/file")
}

func (u *user) sparesShare(t *testing.T, share string) {
	r := u.muster(t, "reset", "w-1", "--delete-local-data", "--yes")
	if files, _ := filepath.Glob(share + "/volumes/*/file"); len(files) != 1 || !strings.Contains(r.stdout, "other machines may share") {
		t.Errorf("files: %q: %s", files, r)
	}
}

// lostKeys moves the keys of the only control plane away.
func (u *user) lostKeys(t *testing.T) {
	u.muster(t, "backup", "create")
	before, err := os.ReadFile(u.config)
	must(t, err)
	u.on(t, "cp-1", "mv /etc/kubernetes/pki /root/")
	u.remedy(t, "cp-1: ", "status")
	contains(t, u.muster(t, u.remedy(t, "has lost keys", "apply")[1:]...).stdout, "Restore lost keys", "muster backup download")
	u.muster(t, "backup", "download", "--to", u.dir)
	u.muster(t, "restore", u.backupFile(t), "--yes")
	u.kubectl(t, "get", "nodes", "--kubeconfig", u.fileWith(t, string(before)))
	u.runsAgain(t, time.Minute)
}

// undoReset follows the last line of a reset, on a computer whose usual key is missing.
func (u *user) undoReset(t *testing.T) {
	u.workingWebhook(t)
	u.kubectl(t, "create", "configmap", "last-write")
	r := u.muster(t, "reset", "--yes")
	t.Log(r)
	usual, moved := filepath.Join(u.dir, ".config/muster/backup.key"), filepath.Join(u.dir, "moved.key")
	must(t, os.Rename(usual, moved))
	lines := strings.Split(strings.TrimSpace(r.stdout), "\n")
	t.Log(u.muster(t, append(strings.Fields(lines[len(lines)-1])[1:], "--yes", "--key", moved)...))
	u.kubectl(t, "get", "configmap", "last-write")
	u.muster(t, "sample") // which has the image of the webhook
	u.webhookAnswers(t)
	u.kubectl(t, "delete", "validatingwebhookconfiguration", "policy")
	if r := u.muster(t, "backup", "create", "--to", t.TempDir(), "--key", moved); !strings.Contains(r.stderr, "was decrypted") {
		t.Errorf("the restored cluster has changed its key: %s", r)
	}
	u.runsAgain(t, time.Minute)
}
