// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/catalogue"
)

// Percent returns a part of an option that is the size of a volume, in MiB.
func (i Input) Percent(option string, percent int64) (int64, error) {
	value, err := i.Option(option)
	if err != nil {
		return 0, err
	}
	size, err := resource.ParseQuantity(value)
	return size.Value() >> 20 * percent / 100, err
}

// VolumeClass returns the StorageClass of an add-on that can also run without a volume: its
// option storageClass, or else that of local-path if this is switched on. Empty: it has no volume.
func (i Input) VolumeClass() (string, error) {
	class, err := i.Option("storageClass")
	if class == "" && i.Has(catalogue.LocalPath) {
		class = catalogue.LocalPath
	}
	return class, err
}
