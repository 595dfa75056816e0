// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/step/hoststep"
)

// unprepare turns on the swap that a boot would, once its units are restored, and reports the packages that stay.
func (r resetter) unprepare(ctx context.Context) error {
	if begun(r.entries, hoststep.NoSwap{}) {
		if _, err := r.Host.Exec.Run(ctx, nil, "systemctl", "restart", "swap.target"); err != nil {
			r.notef("swap stays off until the next boot: %v", err)
		}
	}
	list, err := os.ReadFile(r.Host.Path(hoststep.PackagesPath))
	if err == nil {
		r.notef("these packages stay installed: %s", strings.Join(strings.Fields(string(list)), ", "))
	}
	return ignoreGone(err)
}
