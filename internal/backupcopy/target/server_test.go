// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
)

// TestRealS3Server needs the program of the module s3server, which `make s3` builds.
func TestRealS3Server(t *testing.T) {
	program := os.Getenv("MUSTER_TEST_S3_SERVER")
	if program == "" {
		t.Skip("MUSTER_TEST_S3_SERVER names no program: `make s3` runs this test")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	files := t.TempDir()
	if err := os.Mkdir(filepath.Join(files, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	tls := etcdtest.NewCA(t).Issue(t, "s3", pki.EtcdServer("s3"))
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, "--port", address, "--cert", tls.Cert, "--key", tls.Key, "--quiet",
		"--access", "muster", "--secret", "muster-secret", "posix", files)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // it was killed
	})
	c := backup.Target{Name: "bucket", S3: &backup.S3{
		Endpoint: "https://" + address, Bucket: "backups", Prefix: "clusters/prod", Credentials: credentials(t, 0o600), CA: tls.CA,
	}}
	waiting, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := poll.Until(waiting, func(ctx context.Context) (bool, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return false, nil
		}
		return true, conn.Close()
	}); err != nil {
		t.Fatal(err)
	}
	conform(t, c)
	c.S3.CA = ""
	if err := target.Use(t.Context(), c, func(s backup.Store) error {
		_, err := s.List(t.Context())
		return err
	}); err == nil {
		t.Error("a server of an unknown authority was accepted")
	}
}
