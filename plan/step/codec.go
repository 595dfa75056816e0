// SPDX-License-Identifier: Apache-2.0

package step

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// kinds are all types of steps. A new one is added here, and to the samples for the common
// tests in step_test.go.
var kinds = map[string]reflect.Type{
	"absent":           reflect.TypeFor[Absent](),
	"accepted":         reflect.TypeFor[Accepted](),
	"addon-claim":      reflect.TypeFor[AddonClaim](),
	"addon-claims-off": reflect.TypeFor[NoAddonClaims](),
	"addon-objects":    reflect.TypeFor[AddonObjects](),
	"addon-pruned":     reflect.TypeFor[AddonPruned](),
	"addons-off":       reflect.TypeFor[AddonsOff](),
	"admitted":         reflect.TypeFor[Admitted](),
	"answers":          reflect.TypeFor[Answers](),
	"aside":            reflect.TypeFor[Aside](),
	"authority":        reflect.TypeFor[Authority](),
	"backup":           reflect.TypeFor[Backup](),
	"bridge":           reflect.TypeFor[BridgeCertificate](),
	"ca-loaded":        reflect.TypeFor[CALoaded](),
	"certificate":      reflect.TypeFor[Certificate](),
	"cleared":          reflect.TypeFor[Cleared](),
	"command":          reflect.TypeFor[Command](),
	"copied":           reflect.TypeFor[Copied](),
	"cordon":           reflect.TypeFor[Cordon](),
	"current-ca":       reflect.TypeFor[CurrentCA](),
	"detached":         reflect.TypeFor[VolumesDetached](),
	"directory":        reflect.TypeFor[Directory](),
	"drain":            reflect.TypeFor[Drain](),
	"file":             reflect.TypeFor[File](),
	"encryption-keys":  reflect.TypeFor[EncryptionKeys](),
	"fingerprints":     reflect.TypeFor[Fingerprints](),
	"firewall":         reflect.TypeFor[Firewall](),
	"healthy":          reflect.TypeFor[Healthy](),
	"identity":         reflect.TypeFor[Identity](),
	"image":            reflect.TypeFor[Image](),
	"install":          reflect.TypeFor[Install](),
	"keys-loaded":      reflect.TypeFor[KeysLoaded](),
	"labels":           reflect.TypeFor[Labels](),
	"link":             reflect.TypeFor[Link](),
	"local-volumes":    reflect.TypeFor[NoLocalVolumes](),
	"manifest":         reflect.TypeFor[Manifest](),
	"member-absent":    reflect.TypeFor[MemberAbsent](),
	"member-alone":     reflect.TypeFor[MemberAlone](),
	"module":           reflect.TypeFor[Module](),
	"no-device":        reflect.TypeFor[NoDevice](),
	"no-object":        reflect.TypeFor[NoObject](),
	"node-absent":      reflect.TypeFor[NodeAbsent](),
	"node-ready":       reflect.TypeFor[NodeReady](),
	"not-leader":       reflect.TypeFor[NotLeader](),
	"object":           reflect.TypeFor[Object](),
	"object-ready":     reflect.TypeFor[ObjectReady](),
	"old-versions":     reflect.TypeFor[OldVersions](),
	"outofservice":     reflect.TypeFor[OutOfService](),
	"policy-module":    reflect.TypeFor[PolicyModule](),
	"program":          reflect.TypeFor[Program](),
	"published-cas":    reflect.TypeFor[PublishedCAs](),
	"quorum-without":   reflect.TypeFor[QuorumWithout](),
	"ready":            reflect.TypeFor[Ready](),
	"reboot":           reflect.TypeFor[Reboot](),
	"registries":       reflect.TypeFor[Registries](),
	"resolves":         reflect.TypeFor[Resolves](),
	"retire-keys":      reflect.TypeFor[RetireKeys](),
	"retired":          reflect.TypeFor[Retired](),
	"revert":           reflect.TypeFor[Revert](),
	"rollout":          reflect.TypeFor[Rollout](),
	"running":          reflect.TypeFor[Running](),
	"no-stray-pods":    reflect.TypeFor[NoStrayPods](),
	"searchable":       reflect.TypeFor[Searchable](),
	"serves":           reflect.TypeFor[Serves](),
	"serving-from":     reflect.TypeFor[ServingFrom](),
	"settled":          reflect.TypeFor[Settled](),
	"shared-key":       reflect.TypeFor[SharedKey](),
	"signing-key":      reflect.TypeFor[SigningKey](),
	"staged":           reflect.TypeFor[Staged](),
	"stopped":          reflect.TypeFor[Stopped](),
	"shim-unneeded":    reflect.TypeFor[ShimUnneeded](),
	"superseded":       reflect.TypeFor[Superseded](),
	"sysctl":           reflect.TypeFor[Sysctl](),
	"sysctls":          reflect.TypeFor[Sysctls](),
	"entries":          reflect.TypeFor[Entries](),
	"taints":           reflect.TypeFor[Taints](),
	"tls-secret":       reflect.TypeFor[TLSSecret](),
	"together":         reflect.TypeFor[Together](),
	"trust":            reflect.TypeFor[Trust](),
	"unit":             reflect.TypeFor[Unit](),
	"unshared":         reflect.TypeFor[Unshared](),
	"user":             reflect.TypeFor[User](),
	"no-member":        reflect.TypeFor[NoMember](),
	"restored":         reflect.TypeFor[RestoredMember](),

	"daemonset-released": reflect.TypeFor[DaemonSetReleased](),
	"etcd-snapshot":      reflect.TypeFor[EtcdSnapshot](),
	"files-kept":         reflect.TypeFor[FilesKept](),
	"flannel-host-ports": reflect.TypeFor[NoFlannelHostPorts](),
	"flannel-pods":       reflect.TypeFor[FlannelPods](),
	"imported-keys":      reflect.TypeFor[ImportedKeys](),
	"inherit":            reflect.TypeFor[Inherit](),
	"masked":             reflect.TypeFor[Masked](),
	"no-daemonset-pod":   reflect.TypeFor[NoDaemonSetPod](),
	"released-label":     reflect.TypeFor[ReleasedLabel](),
	"takeover":           reflect.TypeFor[Takeover](),

	"reset-command":      reflect.TypeFor[CleanUp](),
	"reset-compare":      reflect.TypeFor[Compare](),
	"reset-former-units": reflect.TypeFor[StartFormerUnits](),
	"reset-journal":      reflect.TypeFor[ReplayJournal](),
	"reset-mounts":       reflect.TypeFor[Unmount](),
	"reset-muster":       reflect.TypeFor[RemoveMuster](),
	"reset-network":      reflect.TypeFor[RemoveNetwork](),
	"reset-processes":    reflect.TypeFor[EndProcesses](),
	"reset-protections":  reflect.TypeFor[RestoreProtections](),
	"reset-units":        reflect.TypeFor[StopUnits](),
}

// List is a list of steps in order. Its JSON has the kind of each step.
type List []Step

// UpToLastRestarter returns the steps that decide whether the list restarts a service; none if it has no Restarter.
func (l List) UpToLastRestarter() List {
	for i, s := range slices.Backward(l) {
		if _, is := s.(Restarter); is {
			return l[:i+1]
		}
	}
	return nil
}

type tagged[T any] struct {
	Kind string `json:"kind"`
	Step T      `json:"step"`
}

// MarshalJSON writes [{"kind": …, "step": …}].
func (l List) MarshalJSON() ([]byte, error) {
	out := make([]tagged[Step], len(l))
	for i, s := range l {
		kind, err := KindOf(s)
		if err != nil {
			return nil, err
		}
		out[i] = tagged[Step]{kind, s}
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads what MarshalJSON wrote and refuses unknown kinds.
func (l *List) UnmarshalJSON(data []byte) error {
	var in []tagged[json.RawMessage]
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	out := make(List, len(in))
	for i, t := range in {
		typ, ok := kinds[t.Kind]
		if !ok {
			return fmt.Errorf("step %d: no such kind %q: muster and muster-node differ in version", i, t.Kind)
		}
		v := reflect.New(typ)
		if err := json.Unmarshal(t.Step, v.Interface()); err != nil {
			return fmt.Errorf("step %d (%s): %w", i, t.Kind, err)
		}
		out[i] = v.Elem().Interface().(Step)
	}
	*l = out
	return nil
}

// KindOf returns the name of a step's type in JSON.
func KindOf(s Step) (string, error) {
	for name, typ := range kinds {
		if reflect.TypeOf(s) == typ {
			return name, nil
		}
	}
	return "", fmt.Errorf("%T is not one of the known kinds of step", s)
}
