// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step/volumestep"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/tree/treetest"
)

// fill writes each kind of file, and returns their description.
func (s *site) fill(dir string) map[string]string {
	in := func(name string) string { return filepath.Join(dir, name) }
	s.must(errors.Join(
		os.Mkdir(in("below"), 0o711), os.WriteFile(in("below/table"), []byte(rand.Text()), 0o640), os.Link(in("below/table"), in("link")),
		os.WriteFile(in("sparse"), []byte("head"), 0o600), os.Truncate(in("sparse"), 64<<20), os.Symlink("/etc", in("outside")), unix.Mkfifo(in("fifo"), 0o600),
		os.Chown(in("link"), 70, 71), unix.Chmod(in("link"), 0o4750), unix.Setxattr(in("link"), "user.a", []byte("value"), 0), os.Chown(dir, 70, 72),
	))
	for _, name := range []string{".", "below", "link", "outside"} {
		s.must(unix.Lsetxattr(in(name), "security.selinux", []byte("system_u:object_r:container_file_t:s0:c1,c2\x00"), 0))
	}
	return treetest.Describe(s, dir)
}

func (s *site) has(want map[string]string) {
	s.Helper()
	dir := s.bound().Spec.Local.Path
	if got := treetest.Describe(s, dir); !maps.Equal(got, want) {
		s.Errorf("%s has\n%v, want\n%v", dir, got, want)
	}
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, "sparse"), &st); err != nil || st.Blocks*512 > 8<<20 {
		s.Errorf("the sparse file has %d blocks: %v", st.Blocks, err)
	}
}

// upkeep has the controller prune and verify the repository now.
func (s *site) upkeep() (r volumes.Record) {
	_, err := s.store.UpdateRecord(s.Context(), s.volume().Record, func(r *volumes.Record) { r.Pruned, r.Verified = time.Time{}, time.Time{} })
	s.must(errors.Join(err, s.run(volumes.Task{Kind: volumes.HandOver, Node: "none"}))) // which wakes it
	s.must(poll.Within(s.Context(), 3*time.Minute, func(string) {}, func(context.Context) (string, error) {
		if r = s.volume().Record; r.Pruned.IsZero() {
			return "the prune", nil
		}
		return "", nil
	}))
	return r
}

func TestBackupsOutliveTheNodeAndTheKeeper(t *testing.T) {
	s := newSite(t, "outlive")
	s.controller.Backups.Copies = []backup.Target{{Name: "copy-1", Directory: s.path("destination"), SameDisk: true}}
	dir := s.addVolume()
	want := s.fill(dir)
	s.start()
	s.backUp()
	s.must(os.WriteFile(dir+"/below/table", []byte("a mistake"), 0o600))
	s.must(s.run(s.restoreTask()))
	s.has(want)
	if kept, _ := filepath.Glob(dir + ".replaced-*/link"); len(kept) != 1 {
		t.Errorf("the replaced data is in %q", kept)
	}

	s.backUp()
	r := s.backUp()
	if r.Keeper == "a" || len(r.Backups) != 3 || r.Backups[0].PauseSeconds != 0 {
		t.Errorf("want two manual backups and a scheduled one, on another node: %+v", r)
	}
	if r = s.upkeep(); r.Damage != "" || r.Verified.IsZero() {
		t.Errorf("after the verification: %+v", r)
	}
	if snapshots, _ := filepath.Glob(s.path(r.Keeper, "repositories/*/snapshots/*")); len(snapshots) > len(r.Backups)+1 {
		t.Errorf("%d snapshots stay for %d backups", len(snapshots), len(r.Backups))
	}
	if metrics, _ := os.ReadFile(s.path("metrics")); !strings.Contains(string(metrics), fmt.Sprintf(`timestamp_seconds{claim="outlive/data"} %d`, r.Backups[0].Time.Unix())) {
		t.Errorf("the metrics are\n%s", metrics)
	}

	lost := volumes.RestoreOf([]volumes.Volume{s.volume()})
	for _, name := range []string{"a", r.Keeper} {
		s.stopNode[name]()
		server.Kubectl(t, "", "delete", "node", name)
		lost.Leaving = append(lost.Leaving, name)
	}
	s.must(s.run(lost))
	s.has(want)
	if after := s.backUp(); after.Writer == r.Writer || len(after.Backups) != 3 {
		t.Errorf("want the earlier backups, and a new copy at the destination: %+v", after)
	}
}

func TestTheLossOfTheNodeDoesNotUndoARestore(t *testing.T) {
	s := newSite(t, "undo")
	dir := s.addVolume()
	want := s.fill(dir)
	s.start()
	good := s.backUp().Backups[0]
	time.Sleep(time.Second) // the times of backups have whole seconds
	s.must(os.WriteFile(dir+"/below/table", []byte("a mistake"), 0o600))
	bad := s.backUp().Backups[0]
	restore := s.restoreTask()
	restore.Items[0].Choice.At = good.Time
	s.must(s.run(restore))
	s.must(poll.Within(t.Context(), time.Minute, func(string) {}, func(context.Context) (string, error) {
		if r := s.volume().Record; r.Backups[0] == bad || r.Outdated {
			return "a backup of the restored data", nil
		}
		return "", nil
	}))
	s.must(os.RemoveAll(dir))
	s.must(s.run(volumes.RestoreOf([]volumes.Volume{s.volume()})))
	s.has(want)
}

func TestDamageIsFoundAndStaysOutOfTheCopy(t *testing.T) {
	s := newSite(t, "damage")
	s.controller.Backups.Copies = []backup.Target{{Name: "copy-1", Directory: s.path("destination"), SameDisk: true}}
	want := s.fill(s.addVolume())
	s.start()
	r := s.backUp()
	copied := treetest.Describe(t, s.path("destination", "volumes", r.CopyName()))
	packs, _ := filepath.Glob(s.path(r.Keeper, "repositories/*/data/*/*"))
	for _, pack := range packs {
		data, err := os.ReadFile(pack)
		s.must(err)
		data[20]++
		s.must(os.WriteFile(pack, data, 0o600))
	}
	if after := s.upkeep(); !strings.Contains(after.Damage, "were damaged") || slices.Contains(after.Backups, r.Backups[0]) {
		t.Errorf("after the verification: %+v", after)
	}
	s.backUp()
	s.must(s.run(s.restoreTask()))
	s.has(want)
	if !maps.Equal(copied, treetest.Describe(t, s.path("destination", "volumes", r.CopyName()))) {
		t.Error("the copy at the destination has changed")
	}
}

func TestAWriterThatIsNotPausedGivesNoGoodBackup(t *testing.T) {
	s := newSite(t, "writer")
	dir := s.addVolume()
	// The pass has to last for several ticks of the clock of files.
	for i := range 20 {
		s.must(os.WriteFile(fmt.Sprint(dir, "/", i), bytes.Repeat([]byte{1}, 4<<20), 0o600))
	}
	s.background(func(ctx context.Context) {
		for i := 0; ctx.Err() == nil; i++ {
			_ = os.Chtimes(fmt.Sprint(dir, "/", i%20), time.Now(), time.Now()) // the backup would be good
		}
	})
	s.start()
	err := s.run(volumes.Task{Kind: volumes.BackUp})
	if b, good := s.volume().Record.Newest(volumes.Choice{}); good || err == nil || !strings.Contains(err.Error(), "was not paused") {
		t.Errorf("%v, and the newest good backup is %+v", err, b)
	}
}

// refusals reports that the controller has logged a refused connection.
type refusals chan struct{}

func (r refusals) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("connection refused")) {
		select {
		case r <- struct{}{}:
		default:
		}
	}
	return len(line), nil
}

func TestANodeThatStartsAfterTheControllerFailsNoBackup(t *testing.T) {
	s := newSite(t, "late")
	s.addVolume()
	server.Kubectl(t, "", "patch", "node", "a", "--subresource=status", "--type=merge", "-p", `{"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.9"}]}}`)
	refused := make(refusals, 1)
	s.controller.Log = log.New(refused, "", 0)
	s.start()
	select {
	case <-refused:
	case <-time.After(2 * time.Minute):
		t.Fatal("the controller has not tried the node")
	}
	if problem := s.volume().Record.Problem; problem != "" {
		t.Errorf("the volume has the problem %q", problem)
	}
}

func TestANodeCanOnlyAddToItsOwnBackups(t *testing.T) {
	s := newSite(t, "access")
	s.fill(s.addVolume())
	stop := s.start()
	r := s.backUp()
	stop()
	address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1 + r.Keeper[0] - 'a'}), s.controller.Port)
	as := s.controller.As
	token, err := protocol.Grant.Call(t.Context(), protocol.NewClient(protocol.Identity{CA: as.CA, Cert: as.Cert, Key: as.Key}, r.Keeper, address),
		protocol.Access{Repository: r.Repository(), Rights: protocol.Append})
	s.must(err)
	worker := protocol.NewClient(s.identity("a"), r.Keeper, address)
	snapshot := protocol.TokenPath + "snapshots/" + r.Backups[0].Snapshot
	_, err = worker.Do(t.Context(), http.MethodGet, snapshot, token, nil)
	s.must(err)
	for _, request := range [][3]string{
		{http.MethodGet, snapshot, "another token"},
		{http.MethodDelete, snapshot, token},
		{http.MethodPost, snapshot, token},
		{http.MethodPost, protocol.TokenPath + "config", token},
		{http.MethodGet, protocol.TokenPath + "../files/", token},
		{http.MethodGet, protocol.FilesPath + r.Repository() + "/config", token},
		{http.MethodPost, protocol.CallPath + "grant", token},
	} {
		if _, err := worker.Do(t.Context(), request[0], request[1], request[2], strings.NewReader(`{"Repository": "other"}`)); err == nil {
			t.Errorf("%q is allowed", request)
		}
	}
}

// dying is an API whose client is killed after some writes. The last one arrives.
type dying struct {
	kube.StreamAPI
	writes atomic.Int32
	kill   func()
}

func (d *dying) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	body, err := d.StreamAPI.Call(ctx, as, c)
	if c.Method != http.MethodGet && !strings.Contains(c.Path, "/leases") && d.writes.Add(-1) == 0 {
		d.kill()
		return nil, context.Canceled
	}
	return body, err
}

func TestTheControllerIsKilledAfterEachWrite(t *testing.T) {
	s := newSite(t, "killed")
	want := s.fill(s.addVolume())
	stop := s.start()
	s.backUp()
	stop()
	for _, task := range []func() volumes.Task{func() volumes.Task { return s.moveTask("b") }, s.restoreTask} {
		submitted, err := s.store.Submit(t.Context(), task())
		s.must(err)
		// Each controller gets one more write than the one before, if that has not reached the next stage.
		for writes := int32(1); !submitted.Ended(); writes++ {
			ctx, kill := context.WithTimeout(t.Context(), time.Minute)
			api := &dying{StreamAPI: s.controller.API, kill: kill}
			api.writes.Store(writes)
			c := s.controller
			c.API = api
			watch := poll.Every(time.Second/4, func() {
				if now, _ := s.store.Task(ctx, submitted.Name); now.Ended() {
					kill()
				}
			})
			c.Run(ctx)
			watch()
			before := submitted.Stage
			if submitted, err = s.store.Task(t.Context(), submitted.Name); err != nil || writes > 30 {
				t.Fatalf("%+v: %v", submitted, err)
			} else if submitted.Stage != before {
				writes = 0
			}
		}
		if submitted.Stage != volumes.Done || s.volume().Node() != "b" {
			t.Errorf("%+v", submitted)
		}
		s.has(want)
	}
}

func TestAFailedMoveLeavesTheVolume(t *testing.T) {
	s := newSite(t, "failed")
	want := s.fill(s.addVolume())
	server.Kubectl(t, `---
{apiVersion: v1, kind: Pod, metadata: {namespace: failed, name: db}, spec: {nodeName: a, containers: [{name: db, image: db}],
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}}`, "create", "-f", "-")
	s.start()
	move := s.moveTask("b")
	move.Timeout = 3 * time.Second // no kubelet ends the pod
	if err := s.run(move); err == nil || !strings.Contains(err.Error(), "pod failed/db") {
		t.Errorf("the move: %v", err)
	}
	s.has(want)
	if left, _ := os.ReadDir(s.path("b", "volumes")); len(left) > 0 || s.volume().Node() != "a" {
		t.Errorf("the volume is on %s, and b has %v", s.volume().Node(), left)
	}
}

func TestStepsOfVolumes(t *testing.T) {
	s := newSite(t, "steps")
	want := s.fill(s.addVolume())
	stop := s.start()
	s.backUp()
	w := newWorld(t)
	w.converge(volumestep.Evacuated{As: server.As, Node: "a", Volumes: []string{s.name}, Leaving: []string{"a"}, Timeout: time.Minute})
	s.has(want)
	s.backUp()
	stop()
	v := s.volume()
	s.must(os.RemoveAll(v.Spec.Local.Path))
	w.converge(volumestep.Held{As: server.As, Nodes: []string{v.Node()}, Return: true})
	server.Kubectl(t, "", "wait", "-n", s.name, "pvc/data", "--for=jsonpath={.status.phase}=Lost")
	s.start()
	w.converge(volumestep.Restored{As: server.As, Nodes: []string{v.Node()}})
	s.has(want)
	if after := s.volume(); after.Node() != v.Node() || after.Spec.Local != v.Spec.Local || v.Record.Keeper == v.Node() {
		t.Errorf("before %+v, after %+v", v, after)
	}
}
