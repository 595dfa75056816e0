// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Admitted waits until the API server would create an object. It is a dry run, which stores
// nothing but passes the admission webhooks: their pods are ready before the API server reaches
// and trusts them.
type Admitted struct {
	step.Waits
	Object  step.Object
	Timeout time.Duration
}

var _ = step.Declare[Admitted]("admitted", step.Stays)

func (a Admitted) Depends(on Dependencies) (unit string) {
	on.API(a.Object.As)
	on.Webhook(a)
	return templates.APIServerService
}

func (a Admitted) String() string        { return fmt.Sprintf("objects can be created in %s", a.Object.Path) }
func (a Admitted) Within() time.Duration { return a.Timeout }

// Done sends the object once. The error has the reason of the API server.
func (a Admitted) Done(ctx context.Context, h *host.Host) (bool, error) {
	_, err := a.Object.Apply(ctx, h, "&dryRun=All")
	return err == nil, err
}
