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

func (s *Standby) keys() []key {
	return []key{
		{"primary", field(&s.Primary, (*reader).localPath), "", "inventory file of the primary site; required"},
		{"maxAge", field(&s.MaxAge, (*reader).maxAge), "", "maximum age of the newest backup at the standby site; default: twice backup.every plus one hour"},
	}
}

func (r *reader) maxAge(v value) time.Duration {
	age := r.seconds(v)
	if age != 0 && age < minBackupInterval {
		r.fault(v.path, "write 15m or more", "%s is less than the shortest backup interval", age)
	}
	return age
}

func (r *reader) standby(v value) Standby {
	var s Standby
	r.section(v, s.keys())
	if s.Primary == "" && r.clean(v.path) {
		r.fault(v.path, "add primary: the inventory file of the primary site", "a standby site without a primary site")
	}
	return s
}
