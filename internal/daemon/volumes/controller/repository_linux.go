// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
	"github.com/muster-project/muster/internal/volumes/restic"
)

// repository is one on its keeper. Its user holds the lock of its name.
type repository struct {
	volumes.Record
	l      *leader
	keeper peer
	opened time.Time
	source string // the node of the volume, during a backup
}

func (r *repository) files() mirror.Repository {
	return mirror.Repository{Store: r.keeper.Client, Name: r.Repository()}
}

// errLost means that the keeper has left, or no longer has the backups of the record.
var errLost = errors.New("its backups are not on any node, nor at a destination of backup.copies")

// open returns a repository on the keeper of its record. The catalog there wins, as a restore of the cluster sets the record back.
func (l *leader) open(ctx context.Context, of volumes.Record) (r *repository, err error) {
	r = &repository{l: l, opened: time.Now()}
	if r.Record, err = l.current(ctx, of); err != nil {
		return r, err
	} else if r.Keeper == "" {
		return r, errLost
	}
	if r.keeper, err = l.nodes.find(ctx, r.Keeper); errors.Is(err, errNoNode) {
		return r, errLost
	} else if err != nil {
		return r, fmt.Errorf("the keeper of its backups: %w", err)
	}
	c, err := l.catalog(ctx, r.files(), r.Repository())
	switch {
	case err != nil:
		return r, err
	case c.Updated.Before(r.Updated):
		return r, errLost
	}
	r.Catalog = c
	return r, r.save(ctx)
}

// catalog returns errLost for a catalog that is missing or invalid.
func (l *leader) catalog(ctx context.Context, in mirror.Repository, repository string) (volumes.Catalog, error) {
	file, err := in.Get(ctx, mirror.Catalog)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return volumes.Catalog{}, err
	}
	c, err := l.key.Verify(file, repository)
	if err != nil {
		return c, errLost
	}
	return c, nil
}

// save writes the fields of the record that belong to the holder of the lock.
func (r *repository) save(ctx context.Context) error {
	_, err := r.l.store.UpdateRecord(ctx, r.Record, func(stored *volumes.Record) {
		if stored.Writer != r.Writer {
			stored.Copies = nil
		}
		maps.DeleteFunc(stored.Copies, func(name string, _ volumes.Copy) bool {
			return !slices.ContainsFunc(r.l.Backups.Copies, func(t backup.Target) bool { return t.Name == name })
		})
		stored.Catalog, stored.Keeper, stored.Writer, stored.Recipients = r.Catalog, r.Keeper, r.Writer, r.Recipients
		stored.Pruned, stored.Verified, stored.Damage = r.Pruned, r.Verified, r.Damage
	})
	return err
}

// publish writes the catalog to the repository, and then to the record.
func (r *repository) publish(ctx context.Context) error {
	if now := time.Now().UTC(); now.After(r.Updated) {
		r.Updated = now
	} else {
		r.Updated = r.Updated.Add(time.Second)
	}
	file, err := r.l.key.Sign(r.Catalog)
	if err == nil {
		err = r.files().Put(ctx, mirror.Catalog, file)
	}
	if err != nil {
		return err
	}
	return r.save(ctx)
}

func newWriter() string { return strings.ToLower(rand.Text()[:8]) }

// prepare returns the repository for a backup of a volume on a node. It finds or creates one on another node.
func (l *leader) prepare(ctx context.Context, v volumes.Volume, on peer) (*repository, error) {
	r, err := l.open(ctx, v.Record)
	r.source = on.Node
	if errors.Is(err, errLost) {
		err = r.find(ctx, []string{on.Node})
	}
	switch {
	case errors.Is(err, errLost), errors.Is(err, errNotReached): // a new repository is better than none
		err = r.create(ctx, v, on)
	case err == nil && r.Keeper == on.Node:
		if err := r.relocate(ctx, []string{on.Node}); err != nil && !errors.Is(err, errNoKeeper) {
			l.Log.Printf("move the backups of %s to another node: %v", r.Claim, err)
		}
	}
	if err != nil {
		return nil, err
	}
	return r, errors.Join(r.makeRoom(ctx), r.sharePassword(ctx))
}

func (r *repository) create(ctx context.Context, v volumes.Volume, on peer) error {
	size, err := protocol.Measure.Call(ctx, on.Client, v.Spec.Local.Path)
	if err != nil {
		return err
	}
	if r.keeper, err = r.l.chooseKeeper(ctx, size, []string{on.Node}); errors.Is(err, errNoKeeper) {
		r.keeper, err = on, nil
	}
	if err != nil {
		return err
	}
	r.Catalog = volumes.Catalog{Schema: volumes.Schema, Claim: r.Claim, Volume: r.Volume}
	r.Keeper, r.Writer, r.Recipients, r.Pruned, r.Damage = r.keeper.Node, newWriter(), nil, time.Now().UTC(), ""
	if _, err := r.files().Get(ctx, mirror.Catalog); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fmt.Errorf("%s has a repository %s whose catalog is damaged, or is that of another cluster: move that directory away", r.Keeper, r.Repository()))
	}
	if err := r.files().DeleteAll(ctx); err != nil { // of an attempt that was interrupted
		return err
	}
	if err := r.use(ctx, func(program restic.Repository) error { return program.Init(ctx) }); err != nil {
		return err
	}
	return r.publish(ctx)
}

// sharePassword stores the password in the repository, for the owners of the cluster's backup keys.
func (r *repository) sharePassword(ctx context.Context) error {
	keys := r.l.Backups.Recipients
	if slices.Equal(r.Recipients, keys) {
		return nil
	}
	recipients, err := backup.ParseRecipients(keys)
	if err != nil {
		return err
	}
	var file bytes.Buffer
	w, err := age.Encrypt(&file, recipients...)
	if err == nil {
		_, err = io.WriteString(w, r.l.key.Password(r.Repository())+"\n")
		err = errors.Join(err, w.Close())
	}
	old, unlisted := r.files().Files(ctx)
	if err := errors.Join(err, unlisted); err != nil {
		return err
	}
	if err := r.files().Put(ctx, mirror.Passwords+"/"+mirror.Sum(file.Bytes()), file.Bytes()); err != nil {
		return err
	}
	r.Recipients = keys
	return errors.Join(r.files().Delete(ctx, slices.DeleteFunc(old, func(name string) bool { return filepath.Dir(name) != mirror.Passwords })), r.save(ctx))
}

func (r *repository) grant(ctx context.Context, rights protocol.Rights) (protocol.Repository, func(), error) {
	remote, revoke, err := grant(ctx, r.keeper, protocol.Access{Repository: r.Repository(), Rights: rights})
	return protocol.Repository{Remote: remote, Name: r.Repository(), Password: r.l.key.Password(r.Repository())}, revoke, err
}

// use runs restic on this control plane, with all rights. Its cache is deleted afterwards, as this disk is often that of etcd.
func (r *repository) use(ctx context.Context, do func(restic.Repository) error) error {
	remote, revoke, err := r.grant(ctx, protocol.Delete)
	if err != nil {
		return err
	}
	defer revoke()
	work := filepath.Join(r.l.Work, remote.Name)
	defer os.RemoveAll(work)
	return do(restic.Repository{Program: filepath.Join(r.l.Programs, runtime.GOARCH, "restic"), Password: remote.Password, Backend: r.keeper.Relay(remote.Token), Work: work})
}
