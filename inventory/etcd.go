// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"strconv"
	"strings"
)

// The limits of etcd's quota, in bytes.
const minQuota, maxQuota = 32 << 20, 32 << 30

// etcdQuota is the section etcd, whose only key is Inventory.EtcdQuota.
type etcdQuota int64

func (q *etcdQuota) keys() []key {
	return []key{
		{"quota", field(q, (*reader).quota).as(fmt.Sprintf("%dMi", *q>>20)), "8Gi", "size at which etcd refuses writes, 32Mi to 32Gi; etcd recommends at most 8Gi"},
	}
}

func (r *reader) quota(v value) (quota etcdQuota) {
	text := r.text(v)
	for suffix, unit := range map[string]int64{"Mi": 1 << 20, "Gi": 1 << 30} {
		digits, ok := strings.CutSuffix(text, suffix)
		if n, err := strconv.ParseInt(digits, 10, 32); ok && err == nil {
			quota = etcdQuota(n * unit)
		}
	}
	if text != "" && (quota < minQuota || quota > maxQuota) {
		r.fault(v.path, "write a whole number of Mi or Gi, from 32Mi to 32Gi", "invalid quota %q", text)
	}
	return quota
}
