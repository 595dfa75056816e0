// SPDX-License-Identifier: Apache-2.0

package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/storefile"
)

const dialTimeout = 20 * time.Second

// directory is a Store of the files in a directory of another host.
type directory struct {
	*sftp.Client
	path string
}

func useSFTP(ctx context.Context, c backup.SFTP, do func(backup.Store) error) error {
	conn, err := dial(ctx, c)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // the SFTP client does not know the context
	client, err := sftp.NewClient(conn, sftp.UseConcurrentWrites(true))
	if err != nil {
		return fmt.Errorf("start SFTP on %s: %w", c.Address, err)
	}
	defer client.Close()
	if err := do(directory{client, c.Directory}); err != nil {
		return errors.Join(ctx.Err(), err)
	}
	return nil
}

func dial(ctx context.Context, c backup.SFTP) (*ssh.Client, error) {
	key, err := loadKey(c.Key)
	if err != nil {
		return nil, err
	}
	keys, algorithms, err := pinned(c.HostKeys)
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return nil, err
	}
	// The handshake has no limit of its own.
	err = conn.SetDeadline(time.Now().Add(dialTimeout))
	if err != nil {
		conn.Close()
		return nil, err
	}
	client, channels, requests, err := ssh.NewClientConn(conn, c.Address, &ssh.ClientConfig{
		User: c.User, Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyAlgorithms: algorithms,
		HostKeyCallback: func(_ string, _ net.Addr, offered ssh.PublicKey) error {
			if !slices.Contains(keys, string(offered.Marshal())) {
				return fmt.Errorf("the host has the key %s, which is not in hostKeys", strings.TrimSpace(string(ssh.MarshalAuthorizedKey(offered))))
			}
			return nil
		},
	})
	if err != nil {
		conn.Close()
		if strings.Contains(err.Error(), "unable to authenticate") { // the error has no type
			err = fmt.Errorf("%w: a standby site gets access with `muster standby setup`; for an SFTP destination, this line has to be in ~%s/.ssh/authorized_keys there: %s", err, c.User, publicLine(key))
			if key.PublicKey().Type() == ssh.KeyAlgoED25519 {
				err = fmt.Errorf("%w; a server in FIPS mode refuses ed25519: then delete %s, and the next run creates an ECDSA key", err, c.Key)
			}
		}
		return nil, fmt.Errorf("connect to %s: %w", c.Address, err)
	}
	return ssh.NewClient(client, channels, requests), conn.SetDeadline(time.Time{})
}

// pinned returns the accepted host keys, and the algorithms for which the host has to use
// them.
func pinned(lines []string) (keys, algorithms []string, err error) {
	for _, line := range lines {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		if err != nil {
			return nil, nil, fmt.Errorf("host key %q: %w", line, err)
		}
		keys = append(keys, string(key.Marshal()))
		if key.Type() == ssh.KeyAlgoRSA {
			algorithms = append(algorithms, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else {
			algorithms = append(algorithms, key.Type())
		}
	}
	return keys, algorithms, nil
}

// Put writes the file under another name first.
func (d directory) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := errors.Join(storefile.CheckName(name), d.sweep(ctx)); err != nil {
		return err
	}
	part := path.Join(d.path, ".part-"+name)
	if err := d.write(ctx, part, r, size); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), storefile.IgnoreMissing(d.Remove(part)))
	}
	final := path.Join(d.path, name)
	if _, atomic := d.HasExtension("posix-rename@openssh.com"); atomic {
		return d.PosixRename(part, final)
	}
	if err := storefile.IgnoreMissing(d.Remove(final)); err != nil {
		return err
	}
	return d.Rename(part, final)
}

func (d directory) write(ctx context.Context, part string, r io.Reader, size int64) error {
	f, err := d.Create(part)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := d.Chmod(part, 0o600); err != nil {
		return err
	}
	if err := storefile.CopyExactly(ctx, f, r, size); err != nil {
		return err
	}
	if _, syncs := d.HasExtension("fsync@openssh.com"); syncs {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return f.Close()
}

// Get opens a file.
func (d directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	if err := storefile.CheckName(name); err != nil {
		return nil, err
	}
	return d.Open(path.Join(d.path, name))
}

// List returns the names of regular files.
func (d directory) List(ctx context.Context) ([]string, error) {
	entries, err := d.ReadDirContext(ctx, d.path)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", d.path, err)
	}
	var names []string
	for _, e := range entries {
		if e.Mode().IsRegular() && !atomicfile.IsUnfinished(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Delete removes a file.
func (d directory) Delete(_ context.Context, name string) error {
	if err := storefile.CheckName(name); err != nil {
		return err
	}
	return storefile.IgnoreMissing(d.Remove(path.Join(d.path, name)))
}

func (d directory) sweep(ctx context.Context) error {
	entries, err := d.ReadDirContext(ctx, d.path)
	if err != nil {
		return fmt.Errorf("read directory %s: %w", d.path, err)
	}
	for _, e := range entries {
		if storefile.Abandoned(e.Name(), e.ModTime()) {
			if err := storefile.IgnoreMissing(d.Remove(path.Join(d.path, e.Name()))); err != nil {
				return err
			}
		}
	}
	return nil
}
