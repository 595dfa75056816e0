// SPDX-License-Identifier: Apache-2.0

package membership

import (
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// Tolerates gives how many more voting members may be lost before the cluster
// stops; -1 if it has no quorum now.
func Tolerates(members []etcd.Member) int {
	return pair(members, nil).tolerates()
}

// ToleratesWithout gives the same for the cluster after a removal.
func ToleratesWithout(members []etcd.Member, gone etcd.Member) int {
	rest := slices.DeleteFunc(slices.Clone(members), func(m etcd.Member) bool { return m.ID == gone.ID })
	return Tolerates(rest)
}

func (c cluster) tolerates() int {
	v := c.votes()
	return max(v.up-v.needed(), -1)
}

// Zones returns a sentence for each zone whose loss would now cost the quorum:
// "losing zone a would lose the quorum: 1 of 3 voting members would answer, and 2
// are needed". zones has "zone a" or "rack r1" by the names of members; the others
// are in none. If all are in the same one, there is no sentence.
func Zones(members []etcd.Member, zones map[string]string) []string {
	lost := map[string]int{} // voting members that answer, by zone
	all := pair(members, nil).votes()
	for _, m := range members {
		zone := zones[m.Name]
		if zone == "" || m.Learner {
			continue
		}
		lost[zone] += 0
		if m.Healthy {
			lost[zone]++
		}
	}
	if len(lost) < 2 {
		return nil
	}
	var risks []string
	for _, zone := range slices.Sorted(maps.Keys(lost)) {
		if left := all.up - lost[zone]; left < all.needed() {
			risks = append(risks, fmt.Sprintf("losing %s would lose the quorum: %d of %d voting members would answer, and %d are needed",
				zone, left, all.all, all.needed()))
		}
	}
	return risks
}
