// SPDX-License-Identifier: Apache-2.0

package inventory

import "time"

// Standby is in the inventory of a second site, whose hosts wait to continue the cluster of
// the first one.
type Standby struct {
	Primary string // inventory file of the first site; empty: this is no second site
	// MaxAge is how old the newest backup at the second site may become.
	MaxAge time.Duration
}

func (r *reader) standby(v value) Standby {
	var s Standby
	r.mapping(v, map[string]func(value){
		"primary": func(v value) { s.Primary = r.beside(v, r.text(v)) },
		"maxAge": func(v value) {
			if s.MaxAge = r.seconds(v); s.MaxAge != 0 && s.MaxAge < minBackupInterval {
				r.fault(v.path, "write 15m or more", "%s is less than the shortest backup interval", s.MaxAge)
			}
		},
	})
	if s.Primary == "" && r.clean(v.path) {
		r.fault(v.path, "add primary: the inventory file of the first site", "a second site without a first one")
	}
	return s
}
