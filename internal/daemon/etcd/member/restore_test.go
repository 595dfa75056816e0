// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// stored encodes an object as the API server does.
func stored(t *testing.T, object runtime.Object, inJSON bool) string {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := corev1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	var to runtime.Encoder = protobuf.NewSerializer(scheme, scheme)
	if inJSON {
		to = json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme, scheme, json.SerializerOptions{})
	}
	kinds, _, err := scheme.ObjectKinds(object)
	if err != nil {
		t.Fatal(err)
	}
	object.GetObjectKind().SetGroupVersionKind(kinds[0])
	out, err := runtime.Encode(to, object)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func namespace(name string) *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"name": name}}}
}

// populate writes the objects of a small cluster, with a history.
func populate(t *testing.T, m *running) {
	t.Helper()
	client := m.client()
	put := func(key, value string) {
		t.Helper()
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	put("/registry/namespaces/default", stored(t, namespace("default"), false))
	put("/registry/namespaces/old", stored(t, namespace("old"), true))
	put("/registry/namespaces/gone", stored(t, namespace("gone"), false))
	put("/registry/minions/w-1", stored(t, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "w-1"}}, false))
	for n := range keys {
		put(fmt.Sprintf("/registry/pods/default/pod-%d", n), "first")
	}
	compacted, err := client.Delete(t.Context(), "/registry/namespaces/gone")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Compact(t.Context(), compacted.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	lease, err := client.Grant(t.Context(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Put(t.Context(), "/registry/events/default/started", "event", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	for n := range keys / 2 {
		put(fmt.Sprintf("/registry/pods/default/pod-%d", n), "second")
	}
}

func anySize(int64) error { return nil }

func snapshot(t *testing.T, members ...*running) (string, member.Taken) {
	t.Helper()
	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, m.c.AdvertiseClientURLs...)
	}
	file := filepath.Join(t.TempDir(), "etcd.db")
	taken, err := member.Snapshot(t.Context(), endpoints, members[0].c.Health, file, anySize)
	if err != nil {
		t.Fatal(err)
	}
	return file, taken
}

func TestRestoredClusterHasEverything(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2")
	for i := range all {
		all[i].c = existing(all[i].c)
	}
	populate(t, all[0])
	if _, err := member.MoveLeader(t.Context(), all[0].c, "m1"); err != nil {
		t.Fatal(err)
	}
	file, taken := snapshot(t, all...)
	if taken.Endpoint != all[1].c.AdvertiseClientURLs[0] || taken.Version == "" || taken.Keys != keys+4 {
		t.Errorf("%+v: want %d keys from the follower", taken, keys+4)
	}
	summary, err := member.Verify(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	if taken.Compare(summary) != nil || summary.Hash == 0 || fmt.Sprint(summary.Objects) !=
		fmt.Sprintf("map[events:1 namespaces:2 nodes:1 pods:%d]", keys) {
		t.Errorf("%+v, taken: %+v", summary, taken)
	}
	if left, err := filepath.Glob(filepath.Join(filepath.Dir(file), "*")); err != nil || len(left) != 1 {
		t.Errorf("left over: %q, %v", left, err)
	}

	for _, other := range []member.Summary{{Revision: taken.Revision, Keys: taken.Keys - 1}, {Revision: taken.Revision - 1, Keys: taken.Keys}} {
		if taken.Compare(other) == nil {
			t.Errorf("%+v is taken for %+v", other, taken)
		}
	}

	// What is written later is not in the restored cluster.
	if _, err := all[0].client().Put(t.Context(), "/registry/pods/default/later", "text"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []etcd.Config{all[0].c, all[1].c} {
		if _, err := member.Restore(t.Context(), c, file); err == nil || !strings.Contains(err.Error(), "stop it first") {
			t.Errorf("%s runs: %v", c.Name, err)
		}
		if _, err := member.SetAside(c); err == nil || !strings.Contains(err.Error(), "stop it first") {
			t.Errorf("%s runs: %v", c.Name, err)
		}
	}
	all[0].stopNow()
	all[1].stopNow()
	done, err := member.Restore(t.Context(), all[0].c, file)
	if err != nil || len(done) != 2 {
		t.Fatalf("%q, %v", done, err)
	}
	first := start(t, all[0].c).waitReady()
	voters(t, first.c, "m1")
	answer, err := first.client().Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil || answer.Count != int64(taken.Keys) || answer.Header.Revision < taken.Revision+1e9 {
		t.Errorf("%+v, %v: want %d keys, and a revision far after %d", answer, err, taken.Keys, taken.Revision)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if answer := <-first.client().Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithRev(taken.Revision+1)); !errors.Is(answer.Err(), rpctypes.ErrCompacted) {
		t.Errorf("a client that continues after revision %d: %+v", taken.Revision, answer)
	}

	// The other member joins without its old data.
	for want := 1; want >= 0; want-- {
		if done, err := member.SetAside(all[1].c); err != nil || len(done) != want {
			t.Errorf("%q, %v, want %d changes", done, err, want)
		}
	}
	second := start(t, all[1].c).waitReady()
	voters(t, first.c, "m1", "m2")
	one(t, filepath.Join(all[1].c.DataDir, "member.before-restore-*/wal/*.wal"))

	// A backup of the restored cluster is as good as one of the first.
	later, taken := snapshot(t, first, second)
	again, err := member.Verify(t.Context(), later)
	if err != nil || again.Hash != summary.Hash || again.Revision != taken.Revision || again.Keys != taken.Keys {
		t.Errorf("%+v, %v: want the same hash as before, and %+v", again, err, taken)
	}
}

// edit changes a database file.
func edit(t *testing.T, file string, change func(keys *bbolt.Bucket) error) {
	t.Helper()
	db, err := bbolt.Open(file, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error { return change(tx.Bucket([]byte("key"))) })
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestDifferencesAfterARestoreAreFound(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	populate(t, all[0])
	file, _ := snapshot(t, all...)
	for name, test := range map[string]struct {
		change func(keys *bbolt.Bucket) error
		want   string
	}{
		"a key is missing": {func(keys *bbolt.Bucket) error {
			last, _ := keys.Cursor().Last()
			return keys.Delete(last)
		}, "revision: "},
		"a value differs": {func(keys *bbolt.Bucket) error {
			at, value := keys.Cursor().Last()
			return keys.Put(at, []byte(strings.Replace(string(value), "second", "secont", 1)))
		}, "hash: "},
		"all are missing": {func(keys *bbolt.Bucket) error {
			return keys.ForEach(func(at, _ []byte) error { return keys.Delete(at) })
		}, "namespaces: 2, but the restored database has 0"},
	} {
		summary, err := member.VerifyThrough(t.Context(), file, func(dir string) { edit(t, filepath.Join(dir, "member/snap/db"), test.change) })
		if err == nil || !strings.Contains(err.Error(), test.want) || summary.Keys != keys+4 {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

// sign replaces the checksum of a snapshot.
func sign(t *testing.T, file string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	data = data[:len(data)/512*512]
	sum := sha256.Sum256(data)
	if err := os.WriteFile(file, append(data, sum[:]...), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSnapshotsThatCannotBeRestored(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	empty, _ := snapshot(t, all...)
	populate(t, all[0])
	whole, taken := snapshot(t, all...)
	all[0].stopNow()
	for name, test := range map[string]struct {
		source  string
		harm    func(file string)
		want    string
		restore bool // is possible
	}{
		"no bytes":         {whole, func(file string) { truncate(t, file, 0) }, "is empty", false},
		"without checksum": {whole, func(file string) { truncate(t, file, taken.Size-32) }, "is truncated", false},
		"half of it":       {whole, func(file string) { truncate(t, file, taken.Size/1024*512+32) }, "is damaged", false},
		"one byte differs": {whole, func(file string) { overwrite(t, file, taken.Size/2, 1) }, "is damaged", false},
		"damaged before the snapshot": {whole, func(file string) {
			overwrite(t, file, 2*4096, int(taken.Size)-32-2*4096)
			sign(t, file)
		}, "read ", false},
		"no Kubernetes": {empty, func(string) {}, "no Namespace", true},
		"no Node": {whole, func(file string) {
			edit(t, file, func(keys *bbolt.Bucket) error {
				return keys.ForEach(func(at, value []byte) error {
					return keys.Put(at, []byte(strings.Replace(string(value), "\x04Node", "\x04Nods", 1)))
				})
			})
			sign(t, file)
		}, "/registry/minions/w-1 is no Node", true},
	} {
		file := filepath.Join(t.TempDir(), "etcd.db")
		data, err := os.ReadFile(test.source)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		test.harm(file)
		if _, err := member.Verify(t.Context(), file); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: verify: %v, want %q", name, err, test.want)
		}
		if test.restore {
			continue
		}
		if done, err := member.Restore(t.Context(), all[0].c, file); err == nil || len(done) > 0 || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: restore: %q, %v, want %q", name, done, err, test.want)
		}
	}
	start(t, all[0].c).waitReady() // with its data
	if aside, err := filepath.Glob(filepath.Join(all[0].c.DataDir, "member.*")); err != nil || len(aside) > 0 {
		t.Errorf("the data were renamed to %q, %v", aside, err)
	}
}

func TestARestoreThatIsInterrupted(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	populate(t, all[0])
	// The database is full, which prevents writes.
	if _, err := pb.NewMaintenanceClient(all[0].client().ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_NOSPACE,
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := all[0].client().Put(t.Context(), "a", "1"); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Errorf("a write to a full database: %v", err)
	}
	file, taken := snapshot(t, all...)
	all[0].stopNow()
	const user = 4001
	if err := os.Chown(all[0].c.DataDir, user, user); err != nil && os.Geteuid() == 0 {
		t.Fatal(err)
	}
	for _, point := range []string{"unpacked", "set aside", "renamed"} {
		func() {
			defer func() {
				if r := recover(); r != (cut{}) {
					t.Errorf("%s: not reached: %v", point, r)
				}
			}()
			_, err := member.RestoreThrough(t.Context(), all[0].c, file, func(at string) {
				if at == point {
					panic(cut{})
				}
			})
			t.Error(err)
		}()
		if _, err := member.Restore(t.Context(), all[0].c, file); err != nil {
			t.Errorf("%s: %v", point, err)
		}
		owner, err := os.Stat(one(t, filepath.Join(all[0].c.DataDir, "member/wal/*.wal")))
		if err != nil || os.Geteuid() == 0 && owner.Sys().(*syscall.Stat_t).Uid != user {
			t.Errorf("%s: %+v, %v, want files of user %d", point, owner, err, user)
		}
		m := start(t, all[0].c).waitReady()
		answer, err := m.client().Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
		if err != nil || answer.Count != int64(taken.Keys) {
			t.Errorf("%s: %+v, %v, want %d keys", point, answer, err, taken.Keys)
		}
		if _, err := m.client().Put(t.Context(), "a", "1"); err != nil {
			t.Errorf("%s: write: %v", point, err)
		}
		m.stopNow()
	}
}

func TestNoSnapshotWithoutAQuorum(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2")
	all[1].stopNow()
	file := filepath.Join(t.TempDir(), "etcd.db")
	endpoints := []string{all[0].c.AdvertiseClientURLs[0], all[1].c.AdvertiseClientURLs[0]}
	for _, test := range []struct {
		endpoints []string
		want      string
	}{{endpoints, "the quorum"}, {endpoints[1:], "does not answer"}, {nil, "no endpoints"}} {
		// The first has a leader until it misses the heartbeats of the other.
		_, err := member.Snapshot(t.Context(), test.endpoints, all[0].c.Health, file, anySize)
		if err == nil || !strings.Contains(err.Error(), test.want) && !strings.Contains(err.Error(), "has no leader") {
			t.Errorf("%q: %v, want %q", test.endpoints, err, test.want)
		}
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("there is a file")
	}
}

func TestObjectsInEtcd(t *testing.T) {
	t.Parallel()
	for _, inJSON := range []bool{false, true} {
		value := stored(t, namespace("kube-system"), inJSON)
		if kind, name, err := member.DecodeObject([]byte(value)); kind != "Namespace" || name != "kube-system" || err != nil {
			t.Errorf("%q: %s %s, %v", value, kind, name, err)
		}
		for cut := range value {
			if _, name, err := member.DecodeObject([]byte(value[:cut])); err == nil && name != "kube-system" {
				t.Errorf("%q: name %q, and no error", value[:cut], name)
			}
		}
	}
	for key, want := range map[string]string{
		"/registry/minions/w-1":                                               "nodes",
		"/registry/namespaces/default":                                        "namespaces",
		"/registry/deployments/default/web":                                   "deployments",
		"/registry/services/specs/default/web":                                "services",
		"/registry/services/endpoints/default/web":                            "endpoints",
		"/registry/ingress/default/web":                                       "ingresses",
		"/registry/example.com/widgets/default/one":                           "widgets.example.com",
		"/registry/apiextensions.k8s.io/customresourcedefinitions/x.test.com": "customresourcedefinitions.apiextensions.k8s.io",
		"compact_rev_key":                                                     "",
		"/registry/health":                                                    "",
	} {
		if got := member.ResourceOf(key); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

// Clients that have used a restored cluster list everything again if the same snapshot is restored once more.
func TestRestoreAgain(t *testing.T) {
	t.Parallel()
	m := cluster(t, etcdtest.NewCA(t), "m1")[0]
	populate(t, m)
	file, _ := snapshot(t, m)
	var seen int64
	for range 2 {
		m.stopNow()
		if _, err := member.Restore(t.Context(), m.c, file); err != nil {
			t.Fatal(err)
		}
		m = start(t, m.c).waitReady()
		answer, err := m.client().Put(t.Context(), "/registry/pods/default/later", "text")
		if err != nil {
			t.Fatal(err)
		}
		if answer.Header.Revision <= seen {
			t.Errorf("revision %d follows %d", answer.Header.Revision, seen)
		}
		seen = answer.Header.Revision
	}
}
