// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"slices"
	"strings"
	"time"
)

// Revocation refuses the client certificates of a machine that has left the
// cluster, which would be good for up to LeafValidity more. Kubernetes reads no
// revocation lists (https://github.com/kubernetes/kubernetes/issues/18982): the
// authorization of the API servers refuses them, see templates.Authorization.
//
// Two kinds of certificate are out of its reach: those of GroupMasters, which no
// authorizer is asked for, and those signed with a copy of the CA's
// key. Both lie on control planes. If one falls into the wrong hands, only a new
// CA helps.
//
// A Revocation with a User is that of a person's certificates; see RevokeLogin and RevokeUser.
type Revocation struct {
	// Node is the name of the machine. For a person it is a key that no machine can have as its name.
	Node string
	User string
	// Until is when the last certificate has expired.
	Until time.Time
	// Certificates are the fingerprints that the machine's certificates had when
	// it was last seen. They count once another machine has its name.
	Certificates []string
}

// Time returns when the machine left.
func (r Revocation) Time() time.Time { return r.Until.Add(-LeafValidity) }

// Revoke refuses a machine from now on. Its kubelet may have renewed its
// certificate a moment ago.
func Revoke(node string, certificates []string, now time.Time) Revocation {
	return Revocation{Node: node, Until: now.Add(LeafValidity), Certificates: certificates}
}

// Revoked is what the API servers refuse at one time, sorted.
type Revoked struct {
	Names []string // of users and groups
	// Certificates are fingerprints, which only count for the users and groups in
	// Reused. Machines note them on their own nodes, and one that lies must not get
	// the certificate of another refused: nodes can read each other's.
	Certificates []string
	Reused       []string
	// Logins are the fingerprints of people's certificates.
	Logins []string
	// Users are people who are refused with any certificate that was issued before their revocation.
	Users []RevokedUser
}

// Refused returns what is refused in a cluster of the given nodes. A machine is
// refused by name, which covers every certificate that it has or has renewed; if
// the name is used again, by the certificates that are known.
func Refused(revocations []Revocation, nodes []string, now time.Time) Revoked {
	var all Revoked
	present := make(map[string]bool, len(nodes))
	for _, node := range nodes {
		present[node] = true
	}
	for _, r := range revocations {
		switch {
		case !now.Before(r.Until):
		case r.User != "" && len(r.Certificates) > 0:
			all.Logins = append(all.Logins, r.Certificates...)
		case r.User != "":
			all.Users = append(all.Users, RevokedUser{r.User, r.laterGroup()})
		case present[r.Node]:
			if len(r.Certificates) > 0 {
				all.Certificates = append(all.Certificates, r.Certificates...)
				all.Reused = append(all.Reused, nodeNames(r.Node)...)
			}
		default:
			all.Names = append(all.Names, nodeNames(r.Node)...)
		}
	}
	for _, list := range []*[]string{&all.Names, &all.Certificates, &all.Reused, &all.Logins} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	slices.SortFunc(all.Users, func(a, b RevokedUser) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// nodeNames are the users and groups that only certificates of the node have:
// each ends with its name.
func nodeNames(node string) []string {
	var names []string
	for _, r := range []Request{Kubelet(node), Flannel(node), Proxier(node), Balancer(node)} {
		for _, name := range append(r.Organization, r.CommonName) {
			if strings.HasSuffix(name, ":"+node) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
