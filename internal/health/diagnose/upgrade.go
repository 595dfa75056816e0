// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// OtherVersion is the finding that a program has another version than the newest API server, and one that
// the version skew policy allows.
func OtherVersion(program, has, newest string) *Finding {
	return found(fault.OtherVersion, fmt.Sprintf("%s has version %s, and the newest API server %s", program, has, newest))
}

// VersionSkew is the finding that a program violates the version skew policy.
func VersionSkew(violation error) *Finding { return found(fault.VersionSkew, violation.Error()) }

// version checks the version that a condition waits for.
func (h prober) version(c step.Condition) link {
	return func(ctx context.Context) *Finding {
		var other *apistep.VersionError
		if _, err := c.Done(ctx, h.Host); errors.As(err, &other) {
			return found(fault.OtherVersion, other.Error())
		}
		return nil
	}
}

// settled checks the pods of all workloads.
func (h prober) settled(c apistep.Settled) link {
	return func(ctx context.Context) *Finding {
		if _, err := c.Done(ctx, h.Host); err != nil {
			return found(fault.WorkloadNotReady, err.Error())
		}
		return nil
	}
}
