// SPDX-License-Identifier: Apache-2.0

// Package store reads and writes what muster-pools needs in the API: the records, the Lease of the leader, and nodes.
package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/phases"
)

// Store uses the API server of its own control plane.
type Store struct {
	API kube.API
	// Revision is that of this control plane.
	Revision workerpool.RevisionID
}

func (s Store) get(ctx context.Context) kube.Get {
	return kube.Reader(ctx, s.API, phases.Cluster{}.AsAdmin())
}

func (s Store) send(ctx context.Context, method, path string, body []byte) error {
	call := kube.Call{Method: method, Path: path, ContentType: "application/json", Body: body}
	if method == http.MethodPatch {
		call.ContentType = "application/merge-patch+json"
	}
	_, err := s.API.Call(ctx, phases.Cluster{}.AsAdmin(), call)
	return err
}

// Election returns a candidate for the Lease of the leader.
func (s Store) Election(name string) kube.Election {
	return kube.Election{API: s.API, As: phases.Cluster{}.AsAdmin(), Lease: workerpool.Program, Name: name}
}

// Read returns the records.
func (s Store) Read(ctx context.Context) (workerpool.Records, error) {
	text, err := s.get(ctx)(workerpool.Path)
	if err != nil {
		return workerpool.Records{}, fmt.Errorf("read the records of the pools: %w", err)
	}
	return workerpool.Decode(text)
}

// Create writes records, unless there are some.
func (s Store) Create(ctx context.Context, all workerpool.Records) error {
	all.Version = ""
	text, err := all.Encode()
	if err != nil {
		return err
	}
	return s.send(ctx, http.MethodPost, kube.SystemConfigMaps, text)
}

// ErrPaused is the error of Update while the pools are paused.
var ErrPaused = errors.New("the pools are paused")

// ErrOutdated is the error on a control plane that has missed a revision. Its limits could delete machines that are wanted.
var ErrOutdated = errors.New("another control plane has a newer inventory: run `muster apply`")

// Announce records the revision of this control plane, unless another one has a newer one. A time in the future comes from a wrong clock, and does not count.
func (s Store) Announce(ctx context.Context, all workerpool.Records) error {
	switch recorded := all.Revision; {
	case recorded.SHA256 == s.Revision.SHA256:
		return nil
	case recorded.Written.After(s.Revision.Written) && time.Until(recorded.Written) < time.Minute:
		return ErrOutdated
	}
	all.Revision = s.Revision
	text, err := all.Encode()
	if err != nil {
		return err
	}
	return s.send(ctx, http.MethodPut, workerpool.Path, text)
}

// Update changes the record of a pool, and returns all records. It calls change again if another client has written in between.
func (s Store) Update(ctx context.Context, pool string, change func(*workerpool.Record) error) (all workerpool.Records, err error) {
	err = poll.Until(ctx, func(ctx context.Context) (done bool, err error) {
		if all, err = s.update(ctx, pool, change); kube.IsConflict(err) {
			return false, nil
		}
		return true, err
	})
	return all, err
}

func (s Store) update(ctx context.Context, pool string, change func(*workerpool.Record) error) (workerpool.Records, error) {
	all, err := s.Read(ctx)
	if err != nil {
		return all, err
	}
	if all.Paused != "" {
		return all, fmt.Errorf("%w: %s", ErrPaused, all.Paused)
	}
	if all.Revision.SHA256 != s.Revision.SHA256 {
		return all, ErrOutdated
	}
	before, err := all.Encode()
	if err != nil {
		return all, err
	}
	r := all.Pools[pool]
	if err := change(&r); err != nil {
		return all, err
	}
	all.Pools[pool] = r
	after, err := all.Encode()
	if err != nil || bytes.Equal(before, after) {
		return all, err
	}
	return all, s.send(ctx, http.MethodPut, workerpool.Path, after)
}
