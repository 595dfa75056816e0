// SPDX-License-Identifier: Apache-2.0

package protocol

// A request may have steps of any kind, and a kind can be decoded only if its package has declared it.
import (
	_ "github.com/muster-project/muster/internal/step/adoptstep"
	_ "github.com/muster-project/muster/internal/step/apistep"
	_ "github.com/muster-project/muster/internal/step/certstep"
	_ "github.com/muster-project/muster/internal/step/etcdstep"
	_ "github.com/muster-project/muster/internal/step/hoststep"
	_ "github.com/muster-project/muster/internal/step/manifeststep"
	_ "github.com/muster-project/muster/internal/step/volumestep"
)
