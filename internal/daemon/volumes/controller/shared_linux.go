// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// Shared reads the repositories of all keepers, under the names that they have at destinations. It is for one goroutine.
type Shared struct {
	nodes   nodes
	keepers map[string]string // by those names
	peers   map[string]peer
}

// NewShared returns one that reads nothing until it is used.
func NewShared(api kube.API, as kube.Credentials, port uint16) *Shared {
	s := &Shared{keepers: map[string]string{}, peers: map[string]peer{}}
	s.nodes.store, s.nodes.identity, s.nodes.port = volumes.Store{API: api, As: as}, protocol.Identity{CA: as.CA, Cert: as.Cert, Key: as.Key}, port
	s.nodes.withoutKubelets.Store(true)
	return s
}

// Repositories implements mirror.Source, and has to be called first.
func (s *Shared) Repositories(ctx context.Context) ([]string, error) {
	survey, err := volumes.ReadSurvey(s.nodes.store.Get(ctx))
	for _, r := range survey.Records {
		if len(r.Backups) > 0 {
			s.keepers[r.CopyName()] = r.Keeper
		}
	}
	return slices.Sorted(maps.Keys(s.keepers)), err
}

func (s *Shared) open(ctx context.Context, name string) (_ mirror.Repository, err error) {
	keeper, known := s.keepers[name]
	if !known {
		return mirror.Repository{}, fs.ErrNotExist
	}
	if _, found := s.peers[keeper]; !found {
		p, err := s.nodes.find(ctx, keeper)
		if err != nil {
			return mirror.Repository{}, err
		}
		s.peers[keeper] = p
	}
	return mirror.Repository{Store: s.peers[keeper].Client, Name: strings.TrimSuffix(name, path.Ext(name))}, nil
}

// List implements mirror.Source.
func (s *Shared) List(ctx context.Context, repository string) ([]string, error) {
	r, err := s.open(ctx, repository)
	if err != nil {
		return nil, err
	}
	return r.Files(ctx)
}

// Get implements mirror.Source.
func (s *Shared) Get(ctx context.Context, file string) ([]byte, error) {
	repository, name, _ := strings.Cut(file, "/")
	r, err := s.open(ctx, repository)
	if err != nil {
		return nil, err
	}
	return r.Get(ctx, name)
}
