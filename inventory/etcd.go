// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"strconv"
	"strings"
)

// The limits of etcd's quota, in bytes.
const minQuota, maxQuota = 32 << 20, 32 << 30

// etcd returns the quota.
func (r *reader) etcd(v value) (quota int64) {
	r.mapping(v, map[string]func(value){"quota": func(v value) {
		text := r.text(v)
		for suffix, unit := range map[string]int64{"Mi": 1 << 20, "Gi": 1 << 30} {
			digits, ok := strings.CutSuffix(text, suffix)
			if n, err := strconv.ParseInt(digits, 10, 32); ok && err == nil {
				quota = n * unit
			}
		}
		if text != "" && (quota < minQuota || quota > maxQuota) {
			r.fault(v.path, "write a whole number of Mi or Gi, from 32Mi to 32Gi", "invalid quota %q", text)
		}
	}})
	return quota
}

type normalEtcd struct {
	Quota string `yaml:"quota,omitempty"`
}

func (i Inventory) normalEtcd() normalEtcd {
	if i.EtcdQuota == 0 {
		return normalEtcd{}
	}
	return normalEtcd{fmt.Sprintf("%dMi", i.EtcdQuota>>20)}
}
