// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/internal/pki"

// VolumesRBAC is what `muster-storage control` needs to back up and move local volumes.
func VolumesRBAC() (Addon, error) {
	objects, err := load("volumes.yaml", struct{ User string }{pki.UserVolumes})
	return Addon{Name: "volumes", Objects: objects}, err
}
