// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/lab"
)

// TestRunbooks follows the manual's runbooks on a cluster with one control plane.
func TestRunbooks(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-runbooks", Machines: []lab.Machine{{Name: "cp-1"}, {Name: "w-1", Spare: true}, {Name: "w-2", Spare: true}}})
	u.nameDemo(t)
	u.list(t, "w-1", "w-2") // a spare machine can be taken off the list again
	u.edit(t, "\nhosts:", "\netcd: {quota: 32Mi}\nhosts:")
	u.muster(t, "init")
	u.follow(t, "changes.md", "Review a change before it is made", reviewChange)
	u.follow(t, "changes.md", "Undo the last run", undoChange)
	u.follow(t, "changes.md", "Notice drift", noticeDrift)
	u.follow(t, "changes.md", "Check for drift every hour", exportDrift)
	u.follow(t, "maintenance.md", "Upgrades of the operating system", rollCommand)
	u.follow(t, "maintenance.md", "The machine stays off for a while", keepMachineOff)
	u.follow(t, "maintenance.md", "The machine will never return", removeDeadMachine)
	u.follow(t, "security.md", "With a certificate", issueLogin)
	u.follow(t, "maintenance.md", "A full database", emptyDatabase)
	u.follow(t, "backup-and-restore.md", "A backup fails", repairBackup)
	u.follow(t, "backup-and-restore.md", "Restore lost keys", restoreKey)
	u.follow(t, "backup-and-restore.md", "Restore on the same hosts", restoreInPlace)
	u.follow(t, "disaster-recovery.md", "The only one", restoreControlPlane)
	u.follow(t, "upgrade.md", "Upgrade of Kubernetes", upgradePatch)
	u.follow(t, "upgrade.md", "Roll back an upgrade", rollBack)
	u.follow(t, "upgrade.md", "Roll back etcd", rollBackEtcd)
	u.follow(t, "upgrade.md", "Upgrade of etcd", upgradeEtcd)
	u.follow(t, "certificates.md", "A machine was stolen or taken over", revokeMachine)
	u.follow(t, "changes.md", "Undo a reset", restoreAfterReset)
}

// TestRunbooksOfControlPlanes follows the manual's runbooks from one control plane to three, and back.
//
//verify:cores 2
func TestRunbooksOfControlPlanes(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-runbooks3", Machines: []lab.Machine{{Name: "cp-1"}, {Name: "cp-2", Spare: true}, {Name: "cp-3", Spare: true}}})
	u.nameDemo(t)
	u.muster(t, "init")
	u.follow(t, "high-availability.md", "From one control plane to three", growToThree)
	u.follow(t, "maintenance.md", "Drain a host for maintenance", serviceHardware)
	u.follow(t, "disaster-recovery.md", "One of three", restartControlPlane)
	u.follow(t, "maintenance.md", "Replacing a host", replaceControlPlane)
	u.follow(t, "disaster-recovery.md", "Two of three", recoverQuorum)
	u.follow(t, "high-availability.md", "From three control planes to one", shrinkToOne)
}

const (
	lowerMaxPods = ", kubelet: {maxPods: 99}"
	survivesLoss = " and survives the loss of one control plane"
)

// newDisk gives a machine an empty disk, and starts it.
func (u *user) newDisk(t *testing.T, machine string) {
	t.Helper()
	must(t, u.lab.Erase(t.Context(), machine))
	must(t, u.lab.Start(t.Context(), machine))
	must(t, u.lab.WaitSSH(t.Context(), machine))
}

// newBackup creates a backup, and returns its name.
func (r *runbook) newBackup() string {
	dir := r.t.TempDir()
	r.muster(r.t, "backup", "create", "--to", dir)
	return strings.TrimSuffix(filepath.Base(onlyBackupIn(r.t, dir)), ".backup")
}

func reviewChange(r *runbook) {
	r.edit(r.t, "{name: w-1", "{name: w-1"+lowerMaxPods)
	r.do("muster plan -o change.plan")
	r.do("muster apply change.plan")
	r.do("muster plan")
}

func undoChange(r *runbook) {
	r.do("muster undo --yes")
	r.edit(r.t, lowerMaxPods, "")
	r.healthy("")
}

func noticeDrift(r *runbook) {
	r.on(r.t, "w-1", "sed -i 's/^podPidsLimit:.*/podPidsLimit: 100000/' /var/lib/kubelet/config.yaml")
	r.shows("muster drift", "-podPidsLimit: 100000")
	r.do("muster apply")
	r.shows("muster drift", "No drift")
}

func exportDrift(r *runbook) {
	r.do("muster drift --metrics FILE", "FILE", "muster.prom")
	metrics, err := os.ReadFile(filepath.Join(r.dir, "muster.prom"))
	must(r.t, err)
	contains(r.t, string(metrics), `muster_drift_hosts{cluster="demo"} 0`)
	r.record("cat muster.prom", string(metrics))
}

func rollCommand(r *runbook) {
	r.do("muster rolling --no-drain w-1 w-2 -- systemctl restart chrony", "chrony", "systemd-journald")
	r.healthy("")
}

func keepMachineOff(r *runbook) {
	must(r.t, r.lab.Kill(r.t.Context(), "w-1"))
	r.kubectl(r.t, "wait", "node/w-1", "--for=condition=Ready=Unknown", "--timeout=3m")
	r.do("muster maintenance w-1 on --dead")
	must(r.t, r.lab.Start(r.t.Context(), "w-1"))
	r.kubectl(r.t, "wait", "node/w-1", "--for=condition=Ready", "--timeout=3m")
	r.do("muster maintenance w-1 off")
	r.healthy("")
}

func removeDeadMachine(r *runbook) {
	must(r.t, r.lab.Kill(r.t.Context(), "w-1"))
	r.kubectl(r.t, "wait", "node/w-1", "--for=condition=Ready=Unknown", "--timeout=3m")
	r.do("muster remove --dead w-1 --yes")
	r.unlist(r.t, "w-1")
	r.do("muster apply")
	r.do("kubectl get nodes")
	r.allReady(r.t, "cp-1", "w-2")
}

func issueLogin(r *runbook) {
	r.kubectl(r.t, "create", "namespace", "shop")
	r.do("muster kubeconfig --user alice --group dev --for 8h > alice.kubeconfig")
	r.do("kubectl create rolebinding dev-edit --clusterrole edit --group dev --namespace shop")
	r.shows("kubectl --kubeconfig alice.kubeconfig auth whoami", "Username alice")
}

func emptyDatabase(r *runbook) {
	r.fillEtcd(r.t)
	r.shows("muster status", "NOSPACE")
	r.kubectl(r.t, "delete", "configmaps", "-l", "app=large", "--wait=false")
	r.do("muster etcd defrag")
	r.do("muster etcd members")
	r.healthy("")
}

func repairBackup(r *runbook) {
	const dir = "/var/lib/muster-backup"
	r.on(r.t, "cp-1", "mount -t tmpfs -o size=64k full "+dir+" && ! systemctl start muster-backup")
	r.shows("muster status", "the latest backup failed")
	r.on(r.t, "cp-1", "umount "+dir+" && systemctl start muster-backup")
	r.do("muster backup list")
	r.healthy("")
}

func restoreKey(r *runbook) {
	const key = "/etc/kubernetes/pki/ca.key"
	name := r.newBackup()
	r.on(r.t, "cp-1", "rm "+key)
	r.shows("muster status", "ca.key")
	r.do("muster backup download NAME", "NAME", name)
	r.do("mkdir -m 700 unpacked")
	r.do("age --decrypt --identity ~/.config/muster/backup.key FILE.backup | zstd --decompress | tar --extract --directory unpacked", "FILE", name)
	file, err := os.Open(r.dir + "/unpacked/files" + key)
	must(r.t, err)
	defer file.Close()
	must(r.t, r.lab.Stream(r.t.Context(), "cp-1", "cat >"+key, file, io.Discard)) // in place of scp, which cannot reach the lab
	r.do("muster apply")
	r.do("rm -r unpacked")
	r.do("muster backup create")
	r.healthy("")
}

func restoreInPlace(r *runbook) {
	name := r.newBackup()
	r.kubectl(r.t, "create", "configmap", "later")
	r.do("muster backup list")
	r.do("muster backup download NAME", "NAME", name)
	r.do("muster restore FILE --yes", "FILE", name+".backup")
	r.do("muster backup create")
	r.healthy("")
	if found := r.kubectl(r.t, "get", "configmap", "later", "--ignore-not-found"); found != "" {
		r.t.Errorf("an object from after the backup exists: %s", found)
	}
}

func restoreControlPlane(r *runbook) {
	name := r.newBackup()
	r.muster(r.t, "backup", "download", name, "--to", r.dir)
	r.newDisk(r.t, "cp-1")
	r.do("muster restore FILE --yes", "FILE", name+".backup")
	r.healthy("")
}

func (r *runbook) kubeletVersion() string {
	return strings.TrimPrefix(r.kubectl(r.t, "get", "node", "w-2", "-o", "jsonpath={.status.nodeInfo.kubeletVersion}"), "v")
}

func upgradePatch(r *runbook) {
	to := r.bundleOfNextPatch(r.t, r.kubeletVersion())
	r.do("muster upgrade 1.37 --yes", "1.37", to)
	r.shows("kubectl get nodes", "v"+to)
}

func rollBack(r *runbook) {
	from := r.kubeletVersion()
	r.do("muster rollback --yes")
	r.env = append(r.env, "MUSTER_BUNDLE=") // which had the next patch version
	to := r.kubeletVersion()
	if to == from {
		r.t.Fatalf("the kubelet still has version %s", from)
	}
	r.edit(r.t, "kubernetes: "+from, "kubernetes: "+to)
	r.do("muster apply")
	r.muster(r.t, "drift")
	r.do("kubectl get nodes")
}

func rollBackEtcd(r *runbook) {
	must(r.t, os.CopyFS(filepath.Join(r.dir, "former"), os.DirFS(r.buildFormerEtcd(r.t))))
	r.do("muster rollback --etcd former/muster-bundle-1.36.8-amd64.zip --yes", "/muster-bundle-1.36.8-amd64.zip", "")
	r.shows("muster etcd members", " "+etcd.Unreported+" ")
}

func upgradeEtcd(r *runbook) {
	contains(r.t, r.ends(0, "muster plan"), "etcd is upgraded from "+etcd.Unreported)
	r.do("muster apply")
	r.shows("muster etcd members", " 3.7.")
}

func revokeMachine(r *runbook) {
	must(r.t, r.lab.Kill(r.t.Context(), "w-2"))
	r.do("muster remove --dead HOST --yes", "HOST", "w-2")
	r.unlist(r.t, "w-2")
	r.do("muster apply")
	r.shows("kubectl -n kube-system get configmap muster-revocations -o yaml", "w-2")
}

func restoreAfterReset(r *runbook) {
	r.kubectl(r.t, "create", "configmap", "last-write")
	words := strings.Fields(r.ends(0, "muster reset --yes"))
	r.do("muster restore FILE --yes", "FILE", words[len(words)-1])
	r.healthy("")
	r.kubectl(r.t, "get", "configmap", "last-write")
}

func growToThree(r *runbook) {
	r.list(r.t, "cp-2", "cp-3")
	r.do("muster check cp-2 cp-3")
	r.do("muster join cp-2 cp-3")
	r.healthy(survivesLoss)
}

func serviceHardware(r *runbook) {
	r.do("muster maintenance cp-2 on")
	must(r.t, r.lab.Reboot(r.t.Context(), "cp-2"))
	r.survives(r.t)
	r.do("muster maintenance cp-2 off")
	r.healthy(survivesLoss)
}

func restartControlPlane(r *runbook) {
	must(r.t, r.lab.Kill(r.t.Context(), "cp-3"))
	r.shows("muster status", "cp-3")
	r.kubectl(r.t, "create", "configmap", "while-off")
	must(r.t, r.lab.Start(r.t.Context(), "cp-3"))
	r.survives(r.t)
	r.healthy(survivesLoss)
}

func replaceControlPlane(r *runbook) {
	r.newDisk(r.t, "cp-3")
	r.do("muster check cp-3")
	r.do("muster replace cp-3")
	r.do("muster etcd members")
	r.healthy(survivesLoss)
}

func recoverQuorum(r *runbook) {
	r.kubectl(r.t, "create", "configmap", "kept")
	r.newDisk(r.t, "cp-2")
	r.newDisk(r.t, "cp-3")
	r.do("muster etcd recover cp-1 --yes")
	r.do("muster replace cp-2")
	r.do("muster replace cp-3")
	r.do("muster etcd members")
	r.healthy(survivesLoss)
	r.kubectl(r.t, "get", "configmap", "kept")
}

func shrinkToOne(r *runbook) {
	r.do("muster etcd what-if remove cp-3")
	r.do("muster remove cp-3 --yes")
	r.do("muster remove cp-2 --yes")
	if n := strings.Count(r.output.String(), "remove one more host"); n != 1 {
		r.t.Errorf("muster has asked %d times for an odd number of members, which only the first removal lacks", n)
	}
	r.unlist(r.t, "cp-2", "cp-3")
	r.do("muster apply")
	r.do("muster etcd members")
	r.healthy("")
}
