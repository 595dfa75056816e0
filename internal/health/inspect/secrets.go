// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
)

// KeyStatus is how Secrets are encrypted in etcd.
type KeyStatus struct {
	// Key is the name of the newest key; empty if Secrets are not encrypted.
	Key     string     `json:"key,omitempty"`
	Created *time.Time `json:"created,omitempty"`
	// Complete reports whether all Secrets are encrypted with Key, and no API server has
	// another one.
	Complete      bool               `json:"complete"`
	ControlPlanes []ControlPlaneKeys `json:"controlPlanes"`
}

// ControlPlaneKeys are the keys of a control plane.
type ControlPlaneKeys struct {
	Host string   `json:"host"`
	Keys []string `json:"keys"` // names; the first one encrypts
	// Loaded reports whether the API server uses this file. It reads the file every minute.
	Loaded bool   `json:"loaded"`
	Error  string `json:"error,omitempty"` // why that is not known
}

// Keys returns how Secrets are encrypted. It asks each API server which keys it uses.
func (c *Cluster) Keys(ctx context.Context, known map[string]facts.Facts) KeyStatus {
	var status KeyStatus
	var files [][]string
	for _, h := range c.Inventory.WithRole(inventory.ControlPlane) {
		f, answers := known[h.Name]
		if answers && f.Cluster == "" {
			continue // has not joined
		}
		one := ControlPlaneKeys{Host: h.Name, Keys: append([]string{}, f.EncryptionKeys...)}
		if !answers {
			one.Error = "cannot be reached"
		}
		status.ControlPlanes, files = append(status.ControlPlanes, one), append(files, f.EncryptionKeys)
	}
	var asked sync.WaitGroup
	for i := range status.ControlPlanes {
		if one := &status.ControlPlanes[i]; one.Error == "" {
			asked.Go(func() { one.ask(ctx, c, known[one.Host].EncryptionHash) })
		}
	}
	asked.Wait()
	status.Key = encryption.Newest(files)
	if created, ok := encryption.Created(status.Key); ok {
		status.Created = &created
	}
	status.Complete = status.Key != "" && !slices.ContainsFunc(status.ControlPlanes, func(k ControlPlaneKeys) bool {
		return !k.Loaded || !slices.Equal(k.Keys, []string{status.Key})
	})
	return status
}

// ask compares the file of a host with the one that its API server uses.
func (k *ControlPlaneKeys) ask(ctx context.Context, c *Cluster, hash string) {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	metrics, err := query.Kubectl(ctx, c.Inventory, c.Pool, k.Host, "get", "--raw", "/metrics")
	if err != nil {
		k.Error = err.Error()
		return
	}
	k.Loaded = hash != "" && encryption.Loaded(metrics) == hash
}

// String returns one sentence about the whole cluster, and what to do next.
func (s KeyStatus) String() string {
	if s.Created == nil {
		return "Secrets are not encrypted in etcd: run `muster apply`."
	}
	key := "the key of " + s.Created.Format("2006-01-02 15:04 UTC")
	if s.Complete {
		return "All Secrets are encrypted in etcd with " + key + "."
	}
	var absent []string
	behind, loading := false, false
	for _, k := range s.ControlPlanes {
		switch {
		case k.Error != "":
			absent = append(absent, k.Host)
		case !slices.Equal(k.Keys, []string{s.Key}):
			behind = true
		default:
			loading = loading || !k.Loaded
		}
	}
	switch {
	case len(absent) > 0:
		return fmt.Sprintf("Whether all Secrets are encrypted with %s is not known: %s did not answer.", key, strings.Join(absent, ", "))
	case behind:
		return "The change to " + key + " is not complete: run `muster secrets rotate`."
	case loading:
		return "All Secrets are encrypted in etcd with " + key + ". Not every API server has read its file again yet, which takes up to a minute."
	}
	return "Secrets are encrypted in etcd with " + key + "."
}
