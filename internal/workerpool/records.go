// SPDX-License-Identifier: Apache-2.0

package workerpool

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// The ConfigMap with the records, and its entries. A size has an entry of its own, so that a merge patch can set it.
const (
	ConfigMap = "muster-pools"
	Path      = kube.SystemConfigMaps + "/" + ConfigMap

	FormatKey   = "format"
	Format      = "muster/pools/v1"
	PausedKey   = "paused"
	SizePrefix  = "size."
	poolPrefix  = "pool."
	revisionKey = "revision"
)

// Records are those of all pools.
type Records struct {
	// Version is the resourceVersion of the ConfigMap.
	Version string
	// Paused is why no machine is created, changed or deleted. It is usually empty.
	Paused string
	// Revision is the newest one that a control plane has. One with another revision must not act.
	Revision RevisionID
	Pools    map[string]Record
}

// RevisionID identifies the content of RevisionPath.
type RevisionID struct {
	SHA256  string    `json:"sha256"`
	Written time.Time `json:"written"`
}

// Record is the state of one pool.
type Record struct {
	// Size is what was asked for; see Target.
	Size    int      `json:"-"`
	Members []Member `json:"members,omitempty"`
	// Limits are the min and the max that the leader works with.
	Limits [2]int `json:"limits"`
	// External is set if another program creates and deletes the machines. The size is then their number.
	External bool `json:"external,omitempty"`
	// Problem is why the pool as a whole cannot reach its size.
	Problem string `json:"problem,omitempty"`
	// Strays describes the machines that the driver has created and that have no record.
	Strays string `json:"strays,omitempty"`
	// Departures grows when the certificates of a member are revoked, so that each control plane notices it.
	Departures int `json:"departures,omitempty"`
	// Outage is until when many nodes were silent at once.
	Outage time.Time `json:"outage,omitzero"`
	// Replaced is when a member was last given up, and Failures how many in a row have never become ready.
	Replaced time.Time `json:"replaced,omitzero"`
	Failures int       `json:"failures,omitempty"`
	// HostKeys are those of the borrowed machines that were members and are free now, by the machine's name.
	HostKeys map[string]string `json:"hostKeys,omitempty"`
}

// RememberKey adds a machine to HostKeys.
func (r *Record) RememberKey(m Machine) {
	if r.HostKeys == nil {
		r.HostKeys = map[string]string{}
	}
	r.HostKeys[m.Name] = m.HostKey
}

// Phase is where a member is in its life.
type Phase string

// The phases, in their order.
const (
	Creating Phase = "creating" // the driver has to provide a machine
	Joining  Phase = "joining"  // the machine is installed and tested, and takes no pods
	Ready    Phase = "ready"
	Leaving  Phase = "leaving"  // the node is drained and reset
	Deleting Phase = "deleting" // the machine is deleted or given back, and its certificates are refused
)

// BootTime is how long a new machine may fail before that counts: it may still be starting.
const BootTime = 5 * time.Minute

// Member is one worker of a pool.
type Member struct {
	Name    string    `json:"name"`
	Phase   Phase     `json:"phase"`
	Since   time.Time `json:"since"`
	Machine Machine   `json:"machine"`
	// Silent is since when the node has not been Ready.
	Silent time.Time `json:"silent,omitzero"`
	// Revoked is set once the API refuses the member.
	Revoked bool `json:"revoked,omitempty"`
	// Problem is why the member stays in its phase.
	Problem string `json:"problem,omitempty"`
}

// Machine is an entry in the list of a driver.
type Machine struct {
	Name       string       `json:"name"`
	Addresses  []netip.Addr `json:"addresses,omitempty"`
	HostKey    string       `json:"hostKey,omitempty"`
	ProviderID string       `json:"providerID,omitempty"`
}

// Wanted reports whether the member counts toward the size of its pool.
func (m Member) Wanted() bool { return m.Phase != Leaving && m.Phase != Deleting }

// Serves reports whether the member may have pods.
func (m Member) Serves() bool { return m.Phase == Ready || m.Phase == Leaving }

// Borrowed reports whether the machine has existed before the member, so that it is reset instead of deleted.
func (m Member) Borrowed() bool { return m.Machine.Name != m.Name }

// ProviderID returns spec.providerID of the member's Node.
func (m Member) ProviderID(cluster string) string {
	return cmp.Or(m.Machine.ProviderID, "muster://"+cluster+"/"+m.Name)
}

// Enter begins a phase.
func (m *Member) Enter(p Phase, now time.Time) {
	m.Phase, m.Since, m.Problem = p, now, ""
}

// Dismiss begins the removal of a wanted member.
func (m *Member) Dismiss(now time.Time) {
	if m.Serves() {
		m.Enter(Leaving, now)
	} else {
		m.Enter(Deleting, now)
	}
}

// Target returns the number of nodes that the pool should have.
func (r Record) Target(p inventory.Pool) int { return min(max(r.Size, p.Min), p.Max) }

// Where returns the members for which is returns true.
func (r Record) Where(is func(Member) bool) []Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return !is(m) })
}

// In returns the members in a phase.
func (r Record) In(p Phase) []Member { return r.Where(func(m Member) bool { return m.Phase == p }) }

// Decode reads the ConfigMap, in JSON. It returns an error for a record that muster cannot have written.
func Decode(text []byte) (Records, error) {
	var object kube.ConfigMap
	if err := json.Unmarshal(text, &object); err != nil {
		return Records{}, fmt.Errorf("decode ConfigMap %s: %w", ConfigMap, err)
	}
	if format := cmp.Or(object.Data[FormatKey], Format); format != Format {
		return Records{}, fmt.Errorf("ConfigMap %s has the format %q: use a newer release of muster", ConfigMap, format)
	}
	all := Records{Version: object.Metadata.ResourceVersion, Paused: object.Data[PausedKey], Pools: map[string]Record{}}
	_ = json.Unmarshal([]byte(object.Data[revisionKey]), &all.Revision) // the control planes write a missing one again
	for key, value := range object.Data {
		kind, name, _ := strings.Cut(key, ".")
		r := all.Pools[name]
		var err error
		switch kind + "." {
		case SizePrefix:
			r.Size, err = strconv.Atoi(value)
		case poolPrefix:
			if err = json.Unmarshal([]byte(value), &r); err == nil {
				err = r.validate(name)
			}
		default:
			continue
		}
		if err != nil {
			return Records{}, fmt.Errorf("invalid entry %s of ConfigMap %s: %w; correct it with `kubectl -n kube-system edit configmap %[2]s`", key, ConfigMap, err)
		}
		all.Pools[name] = r
	}
	return all, nil
}

// Encode returns the ConfigMap, in JSON.
func (all Records) Encode() ([]byte, error) {
	object := kube.ConfigMap{Data: map[string]string{FormatKey: Format}}
	object.Metadata.Name, object.Metadata.ResourceVersion = ConfigMap, all.Version
	if all.Paused != "" {
		object.Data[PausedKey] = all.Paused
	}
	revision, err := json.Marshal(all.Revision)
	if err != nil {
		return nil, err
	}
	object.Data[revisionKey] = string(revision)
	for name, r := range all.Pools {
		text, err := json.Marshal(r)
		if err != nil {
			return nil, fmt.Errorf("encode the record of pool %s: %w", name, err)
		}
		object.Data[poolPrefix+name] = string(text)
		object.Data[SizePrefix+name] = strconv.Itoa(r.Size)
	}
	return object.JSON(), nil
}
