// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

// unprepare turns on the swap that a boot would, once its units are restored, and reports the packages that stay.
func (r resetter) unprepare(ctx context.Context) error {
	if begun(r.entries, hoststep.NoSwap{}) {
		enabled := slices.DeleteFunc(hoststep.SwapServices(), func(name string) bool {
			return !exists(r.Host.Path(templates.UnitDir + "/multi-user.target.wants/" + name))
		})
		if _, err := r.Host.Exec.Run(ctx, nil, append([]string{"systemctl", "restart", "swap.target"}, enabled...)...); err != nil {
			r.notef("swap stays off until the next boot: %v", err)
		}
	}
	list, err := os.ReadFile(r.Host.Path(hoststep.PackagesPath))
	if err == nil {
		r.notef("these packages stay installed: %s", strings.Join(strings.Fields(string(list)), ", "))
	}
	return ignoreGone(err)
}
