// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/templates"
)

// EncryptionKeys writes the file with the keys for Secrets in etcd, which the API server
// reads again every minute. Keys pass through the memory of the operator's computer, and are
// never on its disk.
type EncryptionKeys struct {
	Owner string
	Keys  []string // names, in the order of the file: the first one encrypts
	// New is the key that is created here if the host does not have it. All others are
	// copied from another control plane.
	New string `json:",omitempty"`
}

var _ = step.Declare[EncryptionKeys]("encryption-keys", step.ReasonKeys)

func (k EncryptionKeys) Requests() step.Requests { return step.Requests{EncryptionKeys: k.Keys} }

func (k EncryptionKeys) Reviewed() step.Step {
	k.Keys, k.New = make([]string, len(k.Keys)), ""
	return k
}

func (k EncryptionKeys) String() string {
	switch {
	case len(k.Keys) <= 1:
		return "key for Secrets"
	case k.Keys[0] == encryption.Newest([][]string{k.Keys}):
		return "encrypt Secrets with the new key"
	}
	return "read Secrets with the new key, too"
}

// Touches returns the file.
func (k EncryptionKeys) Touches() []step.Touch { return step.TouchPaths(encryption.Path) }

// Done reports whether the file has these keys in this order.
func (k EncryptionKeys) Done(_ context.Context, h *host.Host) (bool, error) {
	right, err := h.HasAttributes(encryption.Path, 0o600, k.Owner)
	if err != nil || !right {
		return false, err
	}
	data, err := os.ReadFile(h.Path(encryption.Path))
	if err != nil {
		return false, err
	}
	have, err := encryption.Parse(data)
	return err == nil && slices.Equal(encryption.Names(have), k.Keys), nil // Do reports a broken file
}

// Do writes the file. It keeps the keys that the host has, creates New and copies the
// others.
func (k EncryptionKeys) Do(ctx context.Context, h *host.Host) error {
	have, broken := ownKeys(h)
	var keys []encryption.Key
	for _, name := range k.Keys {
		i := slices.IndexFunc(have, func(own encryption.Key) bool { return own.Name == name })
		switch {
		case i >= 0:
			keys = append(keys, have[i])
		case name == encryption.None:
			keys = append(keys, encryption.Key{Name: name})
		case name == k.New && broken != nil:
			return fmt.Errorf("%w: Secrets may be encrypted with its keys: restore it from a backup", broken)
		case name == k.New:
			keys = append(keys, encryption.NewKey(name))
		default:
			secret, err := h.Upstream.EncryptionKey(ctx, name)
			if err != nil {
				return fmt.Errorf("copy the key %s for Secrets from another control plane: %w", name, err)
			}
			keys = append(keys, encryption.Key{Name: name, Secret: secret})
		}
	}
	file, err := encryption.Render(keys)
	if err != nil {
		return err
	}
	return h.WriteFile(encryption.Path, 0o600, k.Owner, bytes.NewReader(file))
}

// ownKeys returns the keys of this host; none if it has no file.
func ownKeys(h *host.Host) ([]encryption.Key, error) {
	data, err := os.ReadFile(h.Path(encryption.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	keys, err := encryption.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", encryption.Path, err)
	}
	return keys, nil
}

// KeysLoaded waits until the API server of this host uses the file with the keys for
// Secrets, which it reads every minute.
type KeysLoaded struct {
	step.Waits
	As      kube.Credentials
	Timeout time.Duration
}

var _ = step.Declare[KeysLoaded]("keys-loaded", step.Stays)

func (l KeysLoaded) Depends(on apistep.Dependencies) (unit string) {
	on.API(l.As)
	return templates.APIServerService
}

func (KeysLoaded) String() string          { return "API server has read the keys for Secrets" }
func (l KeysLoaded) Within() time.Duration { return l.Timeout }

// Done compares the file with the hash in the API server's metrics.
func (l KeysLoaded) Done(ctx context.Context, h *host.Host) (bool, error) {
	file, err := os.ReadFile(h.Path(encryption.Path))
	if err != nil {
		return false, err
	}
	metrics, err := h.API.Call(ctx, l.As, kube.Call{Method: http.MethodGet, Path: "/metrics"})
	if err != nil {
		return false, err
	}
	switch encryption.Loaded(metrics) {
	case encryption.Hash(file):
		return true, nil
	case "":
		return false, errors.New("the API server runs without encryption: `muster apply` changes that")
	}
	return false, errors.New("the API server has the previous keys, and reads the file every minute")
}
