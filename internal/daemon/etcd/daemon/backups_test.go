// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/testutil/notifytest"
)

// programEnv makes this test the program itself, which `muster-etcd backup` starts.
const programEnv = "MUSTER_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(programEnv) != "" {
		os.Exit(Main())
	}
	os.Exit(m.Run())
}

// serve runs a member until stop is called.
func serve(t *testing.T, config string) (stop func()) {
	t.Helper()
	systemd := notifytest.Listen(t)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		done <- run(ctx, []string{"serve", "--config", config}, strings.NewReader(""), io.Discard, io.Discard)
	}()
	expectNotice(t, systemd, "READY=1")
	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(stop)
	return stop
}

func clientOf(t *testing.T, c etcd.Config) *clientv3.Client {
	t.Helper()
	tls, err := transport.TLSInfo{CertFile: c.Health.Cert, KeyFile: c.Health.Key, TrustedCAFile: c.Health.CA}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: c.AdvertiseClientURLs, TLS: tls, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// backupConfig configures backups of one member, with a copy, and returns the private key.
func backupConfig(t *testing.T, c etcd.Config) (backup.Config, string, *age.X25519Identity) {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	secret := filepath.Join(dir, "sa.key")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	conf := backup.Config{
		Cluster: "prod", Host: "cp-1", Directory: filepath.Join(dir, "backups"), Keep: 1, Recipients: []string{key.Recipient().String()}, Files: []string{secret},
		Etcd:   backup.Etcd{Endpoints: c.AdvertiseClientURLs, Cert: c.Health.Cert, Key: c.Health.Key, CA: c.Health.CA},
		Copies: []backup.Target{{Name: "nfs", Directory: t.TempDir(), SameDisk: true}},
	}
	data, err := conf.Render()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "backup.yaml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return conf, file, key
}

// The first attempt fails, and a second one would succeed.
func TestRepeated(t *testing.T) {
	const timer = "muster-backup.timer"
	silent := errors.New("does not answer")
	for _, c := range []struct {
		name, trigger string
		first         error
		requested     bool // a manual backup, during the first attempt
		repeats       bool
	}{
		{name: "a scheduled backup", trigger: timer, first: silent, repeats: true},
		{name: "a manual backup", first: silent},
		{name: "a full disk", trigger: timer, first: &atomicfile.NoSpaceError{}},
		{name: "a manual backup waits", trigger: timer, first: silent, requested: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(triggerEnv, c.trigger)
			request := filepath.Join(t.TempDir(), backup.Request)
			var log strings.Builder
			calls := 0
			_, err := repeated(t.Context(), request, &log, func() (backup.Entry, error) {
				if calls++; calls > 1 {
					return backup.Entry{}, nil
				}
				if c.requested {
					return backup.Entry{}, errors.Join(c.first, os.WriteFile(request, nil, 0o600))
				}
				return backup.Entry{}, c.first
			})
			if (calls == 2) != c.repeats || errors.Is(err, c.first) == c.repeats || strings.Contains(log.String(), c.first.Error()) != c.repeats {
				t.Errorf("%d calls, error %v, log %q", calls, err, &log)
			}
		})
	}
}

// stored writes backups of earlier runs, of which the oldest one can be restored.
func stored(t *testing.T, conf backup.Config, count int) {
	t.Helper()
	if err := os.MkdirAll(conf.Directory, 0o700); err != nil {
		t.Fatal(err)
	}
	for i := range count {
		m := backup.Manifest{Cluster: conf.Cluster, Host: conf.Host, Created: time.Date(2026, 1, 1+i, 0, 0, 0, 0, time.UTC), Restorable: i == 0}
		if _, err := backup.Write(conf.Directory, conf.Recipients, m, []backup.Source{{Name: backup.Database, Path: conf.Files[0]}}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBackupsLeaveRoomForEtcd(t *testing.T) {
	t.Setenv(programEnv, "1")
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	serve(t, configFile(t, c))
	conf, file, _ := backupConfig(t, c)
	stored(t, conf, 4)
	t.Cleanup(func() { spaceOf = backup.SpaceOf })
	before := 0
	spaceOf = func(dir string) (backup.Space, error) {
		files, err := filepath.Glob(filepath.Join(dir, "*.backup"))
		before = len(files)
		return backup.Space{Free: reserve + 1}, err
	}
	if got := runIn("backup", "--config", file); got.code != exitError || !strings.Contains(got.err, "no space left in "+conf.Directory) {
		t.Errorf("%+v", got)
	}
	// The newest one stays, and the one that can be restored.
	if list := snapshotsOf(t, file); before != 2 || len(list.Backups) != 2 || !list.Backups[1].Restorable || list.LastRun.Backup != nil {
		t.Errorf("%d backups before the snapshot, then %+v", before, list)
	}
}

func TestUnreadableFilesHideNoBackup(t *testing.T) {
	conf, file, _ := backupConfig(t, etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0])
	stored(t, conf, 2)
	for _, name := range []string{"prod-20260102T000000Z-cp-1.json", backup.LastRun} {
		if err := os.WriteFile(filepath.Join(conf.Directory, name), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got := runIn("snapshots", "--config", file)
	for _, want := range []string{"prod-20260101T000000Z-cp-1.backup", "read prod-20260102T000000Z-cp-1.json", backup.LastRun} {
		if got.code != 0 || !strings.Contains(got.out, want) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
	// A failover needs this report.
	report, err := reportOf(t.Context(), standby.Config{Cluster: conf.Cluster, Directory: conf.Directory})
	if err != nil || report.Newest() == nil || len(report.Unreadable) != 2 {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestATargetThatHangsStopsNoOther(t *testing.T) {
	dir := t.TempDir()
	conf := backup.Config{Cluster: "prod", Directory: dir, Metrics: filepath.Join(dir, "metrics.prom"), Copies: []backup.Target{{Name: "nfs"}, {Name: "s3"}}}
	shows := func(nfs, s3 string) {
		t.Helper()
		var run backup.Run
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := poll.Until(ctx, func(context.Context) (bool, error) {
			run = backup.Run{}
			err := readJSON(filepath.Join(dir, backup.LastRun), &run)
			return len(run.Copies) == 2 && run.Copies[0].Problem == nfs && run.Copies[1].Problem == s3, err
		})
		if err != nil {
			t.Fatalf("%+v, %v; want %q and %q", run, err, nfs, s3)
		}
	}
	answers := map[string]chan struct{}{"nfs": make(chan struct{}), "s3": make(chan struct{})}
	defer close(answers["nfs"])
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- copyToAll(ctx, conf, &backup.Run{}, func(_ context.Context, _ backup.Config, _ backup.Writer, t backup.Target) ([]string, error) {
			<-answers[t.Name] // and ignores the context
			return nil, nil
		})
	}()
	shows(backup.NotFinished, backup.NotFinished)
	close(answers["s3"])
	shows(backup.NotFinished, "")
	cancel()
	shows("target nfs: not finished: context canceled: check that its server answers", "")
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestBackupAndRestore(t *testing.T) {
	t.Setenv(programEnv, "1")
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	path := configFile(t, c)
	stop := serve(t, path)
	const namespace = "/registry/namespaces/default"
	if _, err := clientOf(t, c).Put(t.Context(), namespace, `{"kind":"Namespace","metadata":{"name":"default"}}`); err != nil {
		t.Fatal(err)
	}
	conf, file, key := backupConfig(t, c)
	if got := runIn("snapshots", "--config", file); got.code != 0 || strings.Count(got.out, "\n") != 1 {
		t.Errorf("before the first backup: %+v", got)
	}
	if got := runIn("backup", "--config", file); got.code != 0 || !strings.Contains(got.out, "1 keys, restorable: yes\ncopied to nfs\n") {
		t.Fatalf("%+v", got)
	}
	good := snapshotsOf(t, file).Backups[0]
	if !good.Restorable || good.Objects["namespaces"] != 1 || good.Hash == 0 || good.EtcdVersion == "" {
		t.Errorf("%+v", good)
	}

	// Without its Namespace, the database is that of no cluster: the backup before stays.
	if _, err := clientOf(t, c).Delete(t.Context(), namespace); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(conf.Files[0]); err != nil {
		t.Fatal(err)
	}
	if got := runIn("backup", "--config", file); got.code != exitError || !strings.Contains(got.out, "restorable: NO") ||
		!strings.Contains(got.err, "no Namespace") || !strings.Contains(got.err, conf.Files[0]+": it does not exist") {
		t.Errorf("%+v", got)
	}
	if list := snapshotsOf(t, file); len(list.Backups) != 2 || list.Backups[0].Restorable || !strings.Contains(list.LastRun.Problem, "no Namespace") {
		t.Errorf("%+v", list)
	}
	stop()
	if got := runIn("backup", "--config", file); got.code != exitError || !strings.Contains(got.err, "does not answer") {
		t.Errorf("without etcd: %+v", got)
	}
	metrics, err := os.ReadFile(filepath.Join(conf.Directory, "metrics.prom"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"muster_backup_last_run_restorable 0\n", "muster_backups 2\n", "muster_backup_copied{target=\"nfs\"} 1\n"} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("%q is not in\n%s", want, metrics)
		}
	}
	files, err := filepath.Glob(filepath.Join(conf.Directory, "*"))
	if err != nil || len(files) != 2*2+3 {
		t.Errorf("%q, %v", files, err)
	}

	database := extract(t, filepath.Join(conf.Copies[0].Directory, good.Backup.Name), key)
	if got := runIn("verify", database); got.code != 0 || !strings.Contains(got.out, "can be restored: revision 2, 1 keys") {
		t.Errorf("%+v", got)
	}
	if got := runIn("restore", database, "--config", path); got.code != 0 || !strings.Contains(got.out, "is a new cluster with the 1 keys of revision 2") {
		t.Fatalf("%+v", got)
	}
	stop = serve(t, path)
	answer, err := clientOf(t, c).Get(t.Context(), namespace)
	if err != nil || answer.Count != 1 {
		t.Errorf("%+v, %v", answer, err)
	}
	stop()
}

func snapshotsOf(t *testing.T, config string) backup.Snapshots {
	t.Helper()
	var list backup.Snapshots
	got := runIn("snapshots", "--config", config, "-o", "json")
	if err := json.Unmarshal([]byte(got.out), &list); err != nil || got.code != 0 || list.LastRun == nil {
		t.Fatalf("%v: %+v", err, got)
	}
	return list
}

// extract writes the database of a backup to a file.
func extract(t *testing.T, file string, key age.Identity) string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a, err := backup.Open(f, key)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	r, err := a.Open(backup.Database)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.TempDir(), "etcd.db")
	if err := os.WriteFile(out, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return out
}
