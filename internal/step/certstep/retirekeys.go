// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// RetireKeys writes all Secrets again, so that each is encrypted with the only key of
// EncryptionKeys, and then removes the other keys from the file. All API servers must have
// that key as the first one. After an interruption it begins again, and the API server
// writes nothing to etcd for a Secret that has the first key already
// (k8s.io/apiserver/pkg/storage/etcd3, store.GuaranteedUpdate).
type RetireKeys struct {
	EncryptionKeys
	As kube.Credentials
}

var _ = step.Declare[RetireKeys]("retire-keys", step.ReasonKeys)

func (r RetireKeys) Requests() step.Requests { return step.Requests{EncryptionKeys: r.Keys} }

func (r RetireKeys) Reviewed() step.Step {
	r.Keys = make([]string, len(r.Keys))
	return r
}

func (r RetireKeys) String() string {
	return "write all Secrets with the new key, and remove the previous one"
}

// Do writes the Secrets and the file.
func (r RetireKeys) Do(ctx context.Context, h *host.Host) error {
	return r.DoReporting(ctx, h, step.Silently)
}

// DoReporting is Do; it reports how many Secrets are written.
func (r RetireKeys) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	api := h.WithAPI(kube.RetryingAPI{API: h.API})
	secrets, err := r.list(ctx, api)
	if err != nil {
		return fmt.Errorf("list Secrets: %w", err)
	}
	var refused []error
	for i, s := range secrets {
		if i%100 == 0 {
			report(fmt.Sprintf("%d of %d Secrets are written", i, len(secrets)))
		}
		if err := r.rewrite(ctx, api, s); err != nil {
			refused = append(refused, fmt.Errorf("%s in namespace %s: %w", s.Metadata.Name, s.Metadata.Namespace, err))
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if len(refused) > 0 {
		const most = 10
		return fmt.Errorf("%d of %d Secrets could not be written, so the previous key stays: %w", len(refused), len(secrets), errors.Join(refused[:min(len(refused), most)]...))
	}
	return r.EncryptionKeys.Do(ctx, h)
}

// secret is the name of a Secret. Its content is read when it is written again.
type secret struct {
	Metadata kube.Meta
}

// secretsPage is how many Secrets the API server returns at once. Each has up to 1 MiB.
const secretsPage = 50

func (r RetireKeys) list(ctx context.Context, h *host.Host) ([]secret, error) {
	return kube.List[secret](kube.Reader(ctx, h.API, r.As), fmt.Sprintf("%s?limit=%d", kube.Secrets, secretsPage))
}

// rewrite writes a Secret as it is. The resourceVersion in it makes the API server refuse
// that if another client has changed the Secret since it was read: then it is read again.
func (r RetireKeys) rewrite(ctx context.Context, h *host.Host, s secret) error {
	path := kube.Object(kube.Secrets, s.Metadata.Namespace, s.Metadata.Name)
	for range step.ObjectTries {
		object, err := h.API.Call(ctx, r.As, kube.Call{Method: http.MethodGet, Path: path})
		if err == nil {
			_, err = h.API.Call(ctx, r.As, kube.Call{Method: http.MethodPut, Path: path, ContentType: "application/json", Body: object})
		}
		switch {
		case kube.IsNotFound(err):
			return nil // deleted since it was listed
		case !kube.IsConflict(err):
			return err
		}
	}
	return fmt.Errorf("gave up after %d conflicts: another client keeps changing it", step.ObjectTries)
}
