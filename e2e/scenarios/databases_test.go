// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/databases"
)

// shopDatabases has one pod with both databases, each on a volume, and a client. The logs of the containers
// sqlite and acknowledged have the number of each transaction that was acknowledged.
const shopDatabases = `
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: shop, name: login}, stringData: {user: postgres}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: shop, name: db}, spec: {selector: {app: db}, ports: [{port: 5432}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {namespace: shop, name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata:
      labels: {app: db}
      annotations:
        pre.hook.backup.velero.io/command: '["sh", "-c", "echo pre >> /dev/shm/hooks"]'
        post.hook.backup.velero.io/command: '["sh", "-c", "echo post >> /dev/shm/hooks"]'
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-1]}]}}
      containers:
      - name: postgres
        image: shop/databases:1
        env: [{name: PGUSER, valueFrom: {secretKeyRef: {name: login, key: user}}}]
        volumeMounts: [{name: pg, mountPath: /data}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
        command: [sh, -c]
        args:
        - |
          test -d /data/pg || { initdb -D /data/pg -U $PGUSER -A trust --locale C --data-checksums --wal-segsize 1 --no-sync && echo 'host all all all trust' >> /data/pg/pg_hba.conf; }
          postgres -D /data/pg -k '' -h '*' -c shared_buffers=2MB -c max_wal_size=4MB -c min_wal_size=2MB -c log_checkpoints=off -c jit=off &
          trap "kill -INT $!" TERM
          wait; wait
      - name: sqlite
        image: shop/databases:1
        volumeMounts: [{name: lite, mountPath: /data}]
        command: [sh, -c]
        args:
        - |
          trap exit TERM
          { echo 'pragma journal_mode = wal; pragma wal_autocheckpoint = 20; create table if not exists acknowledged (id integer primary key, filling blob); create index if not exists filled on acknowledged (filling);'
            while sleep 0.2; do echo 'insert into acknowledged (filling) values (randomblob(500)); select max(id) from acknowledged;'; done
          } | sqlite3 /data/db &
          wait
  volumeClaimTemplates:
  - {metadata: {name: pg}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  - {metadata: {name: lite}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
apiVersion: v1
kind: Pod
metadata: {namespace: default, name: client}
spec:
  nodeName: cp-1
  terminationGracePeriodSeconds: 1
  containers:
  - name: acknowledged
    image: shop/databases:1
    env: &login [{name: PGHOST, value: db.shop}, {name: PGUSER, value: postgres}, {name: PGCONNECT_TIMEOUT, value: "2"}]
    command: [sh, -c]
    args:
    - |
      while sleep 0.5; do
        printf '%s\n' 'create table if not exists acknowledged (id int primary key);' 'insert into acknowledged select coalesce(max(id), 0) + 1 from acknowledged returning id \watch 0.1' |
          psql -qAt -d 'keepalives_idle=2 tcp_user_timeout=5000' 2>/dev/null
      done
  - name: load
    image: shop/databases:1
    env: *login
    command: [sh, -c, 'until pgbench -i -s 1; do sleep 2; done; while sleep 1; do pgbench -n -R 15 -T 60; done']
`

// numbers returns those in the log of a container.
func (u *user) numbers(t *testing.T, args ...string) (all []int) {
	for word := range strings.FieldsSeq(u.kubectl(t, append([]string{"logs"}, args...)...)) {
		if n, err := strconv.Atoi(word); err == nil {
			all = append(all, n)
		}
	}
	return all
}

// acknowledged returns the last transaction that PostgreSQL has acknowledged, or 0.
func (u *user) acknowledged(t *testing.T) int {
	all := append([]int{0}, u.numbers(t, "client", "--container=acknowledged", "--tail=3")...)
	return all[len(all)-1]
}

// databaseServes waits until PostgreSQL acknowledges transactions, and returns the first one since the call.
func (u *user) databaseServes(t *testing.T) int {
	t.Helper()
	before, after := u.acknowledged(t), 0
	eventually(t, 6*time.Minute, "the database acknowledges transactions", func() error {
		if after = u.acknowledged(t); after == before || after == 0 {
			return errors.New(u.kubectl(t, "get", "-n", "shop", "pods,pvc,pv", "-o", "wide"))
		}
		return nil
	})
	return after
}

// judgePostgres starts PostgreSQL on this computer with a restored volume, and returns what is wrong.
func judgePostgres(t *testing.T, volume string, acknowledged int) error {
	dir, err := databases.PostgresDir()
	must(t, err)
	bin := dir + "/bin/"
	run := func(args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), bin+args[0], args[1:]...)
		cmd.Dir, cmd.Env = volume, []string{"PGDATA=" + volume + "/pg", "PGHOST=" + volume, "PGUSER=postgres"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		out, err := cmd.CombinedOutput()
		if err != nil {
			log, _ := os.ReadFile(volume + "/log") // there may be none
			err = fmt.Errorf("%s: %w: %s%s", args[0], err, out, log)
		}
		return strings.TrimSpace(string(out)), err
	}
	must(t, os.RemoveAll(volume+"/pg/postmaster.pid")) // its number is that of another process here
	if _, err := run("pg_ctl", "start", "--log=log", "--options=-k "+volume+" -h '' -F"); err != nil {
		return err
	}
	_, damaged := run("pg_amcheck", "--install-missing", "--heapallindexed", "--parent-check")
	got, err := run("psql", "-Atc", fmt.Sprintf(`select count(*) = max(id) and max(id) >= %d,
		(select sum(abalance) from pgbench_accounts) = (select sum(delta) from pgbench_history) from acknowledged`, acknowledged))
	if err == nil && got != "t|t" {
		err = fmt.Errorf("has transaction %d and all before, and balanced accounts: %s", acknowledged, got)
	}
	_, running := run("pg_ctl", "stop", "--mode=immediate")
	return errors.Join(damaged, err, running)
}

func judgeSQLite(t *testing.T, volume string, acknowledged int) error {
	query := fmt.Sprintf("pragma integrity_check; select count(*) = max(id) and max(id) >= %d from acknowledged", acknowledged)
	out, err := exec.CommandContext(t.Context(), "sqlite3", volume+"/db", query).CombinedOutput()
	if err != nil || string(out) != "ok\n1\n" {
		return errors.Join(err, fmt.Errorf("integrity, and transaction %d with all before: %s", acknowledged, out))
	}
	return nil
}
