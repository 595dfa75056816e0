// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"slices"
	"strings"
)

// images reads the paths of archives. The files may be missing, as most commands do not need them.
func (r *reader) images(v value) (all []string) {
	r.list(v, func(v value) {
		written := r.text(v)
		name := r.beside(v, written)
		switch {
		case name == "":
		case strings.Contains(written, ":"):
			r.fault(v.path, "write the path of an archive, which `muster images save` creates", "%s is the name of an image, or a URL", written)
		case slices.Contains(all, name):
			r.fault(v.path, "remove one", "%s is listed twice", written)
		default:
			all = append(all, name)
		}
	})
	return all
}
