// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// ObjectReady waits until a condition in the status of an API object is true.
type ObjectReady struct {
	step.Waits
	As         kube.Credentials
	Path, Name string // as of Object
	Condition  string // such as Available
	Timeout    time.Duration
}

var _ = step.Declare[ObjectReady]("object-ready", step.Stays)

func (o ObjectReady) Depends(on Dependencies) (unit string) {
	on.API(o.As)
	on.Object(o)
	return templates.APIServerService
}

func (o ObjectReady) String() string        { return fmt.Sprintf("%s/%s is %s", o.Path, o.Name, o.Condition) }
func (o ObjectReady) Within() time.Duration { return o.Timeout }

// Done reads the object once.
func (o ObjectReady) Done(ctx context.Context, h *host.Host) (bool, error) {
	var object struct {
		Status struct{ Conditions Conditions }
	}
	if err := step.GetObject(ctx, h, o.As, o.Path+"/"+o.Name, &object); err != nil {
		return false, err
	}
	if is, err := object.Status.Conditions.IsTrue(o.Condition); is || err != nil {
		return is, err
	}
	return false, fmt.Errorf("it has no condition %s yet", o.Condition)
}
