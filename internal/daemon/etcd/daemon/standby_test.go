// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"bytes"
	"encoding/hex"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh"
)

// standbyConfig writes the configuration of a host that fetches from one control plane.
func standbyConfig(t *testing.T, source backup.SFTP) (config, dir string) {
	t.Helper()
	dir = t.TempDir()
	source.Key = filepath.Join(dir, "ssh.key")
	data, err := standby.Config{
		Cluster: "prod", Directory: dir, Metrics: filepath.Join(dir, "metrics.prom"), Keep: 8, MaxAge: time.Hour, Sources: []standby.Source{{Name: "cp-1", SFTP: source}},
	}.Render()
	if err != nil {
		t.Fatal(err)
	}
	config = filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return config, dir
}

// A backup travels from one site to the other by OpenSSH's own server, where the key of the
// second site can do nothing else, and is restored there.
func TestBackupsReachTheSecondSite(t *testing.T) {
	home := t.TempDir()
	operator := sshtest.NewKey(t, filepath.Join(home, "key"), "")
	server := sshtest.StartOpenSSH(t, operator, "", "Subsystem sftp internal-sftp\n")
	t.Setenv(programEnv, "1")
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	stop := serve(t, configFile(t, c))
	defer stop()
	if _, err := clientOf(t, c).Put(t.Context(), "/registry/namespaces/default", `{"kind":"Namespace","metadata":{"name":"default"}}`); err != nil {
		t.Fatal(err)
	}
	_, backups, private := backupConfig(t, c)
	if got := runIn("backup", "--config", backups); got.code != 0 {
		t.Fatalf("%+v", got)
	}

	known := filepath.Join(home, "known_hosts")
	if err := os.WriteFile(known, []byte(server.KnownHosts()), 0o600); err != nil {
		t.Fatal(err)
	}
	conn, err := ssh.Dial(t.Context(), inventory.Host{Name: "cp-1", SSH: server.SSH("root", operator, known)}, ssh.Options{Home: home, ConfigFile: "/dev/null", Timeout: time.Minute})
	if err != nil {
		t.Fatalf("%v\n%s", err, server.Log())
	}
	defer conn.Close()
	account, err := conn.Account(t.Context())
	if err != nil || account.Port != server.Port || account.User != "root" {
		t.Fatalf("%+v, %v", account, err)
	}
	source := backup.SFTP{Address: net.JoinHostPort("127.0.0.1", strconv.Itoa(account.Port)), User: account.User, Directory: "/", HostKeys: []string{account.HostKey}}
	config, dir := standbyConfig(t, source)
	key := runIn("standby", "key", "--config", config)
	if got := runIn("standby", "fetch", "--config", config); got.code != exitError || !strings.Contains(got.err, "no control plane of the primary site answers") {
		t.Errorf("before the key is known: %+v", got)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time changes nothing
		if err := conn.AllowCommand(t.Context(), strings.TrimSpace(key.out), "/usr/bin/env", programEnv+"=1", program, "share", "--config", backups); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(server.Path("/run/root/.ssh/authorized_keys")); err != nil || strings.Count(string(text), "restrict,command=") != 1 {
		t.Errorf("%v\n%s", err, text)
	}
	fetched := runIn("standby", "fetch", "--config", config)
	if fetched.code != 0 || !strings.HasPrefix(fetched.out, "fetched prod-") {
		t.Fatalf("%+v\n%s", fetched, server.Log())
	}
	name := strings.TrimSpace(strings.TrimPrefix(fetched.out, "fetched "))

	file, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	secret, err := backup.FileKey(file, private)
	if err != nil {
		t.Fatal(err)
	}
	test := func(key []byte) result {
		var out, errOut bytes.Buffer
		code := exitCode(run(t.Context(), []string{"standby", "test", name, "--config", config}, strings.NewReader(hex.EncodeToString(key)+"\n"), &out, &errOut), &errOut)
		return result{code, out.String(), errOut.String()}
	}
	if got := test(secret); got.code != 0 || !strings.Contains(got.out, name+" was restored in ") {
		t.Errorf("%+v", got)
	}
	if got := test(make([]byte, 16)); got.code != exitError || strings.Contains(got.err, "000000") {
		t.Errorf("with another key: %+v", got)
	}
	if got := runIn("standby", "status", "--config", config, "-o", "json"); !strings.Contains(got.out, `"lastTest": {`) || !strings.Contains(got.out, `"problem": "`) {
		t.Errorf("%+v", got)
	}
	left, err := filepath.Glob(filepath.Join(dir, "run-*"))
	if err != nil || len(left) > 0 {
		t.Errorf("%q, %v", left, err)
	}
}
