// SPDX-License-Identifier: Apache-2.0

package plan

// Loss is what a run destroys, and no later one can create again.
type Loss struct {
	Kind  LossKind `json:"kind"`
	What  string   `json:"what"`            // for people
	Hosts []string `json:"hosts,omitempty"` // none if it is not bound to hosts
}

// LossKind is a kind of Loss.
type LossKind string

// Kinds of losses.
const (
	LossObjects  LossKind = "objects" // in etcd: all, or the later writes
	LossKeys     LossKind = "keys"
	LossBackups  LossKind = "backups"
	LossVolume   LossKind = "volume"
	LossPods     LossKind = "pods" // without a controller
	LossNodes    LossKind = "nodes"
	LossRollback LossKind = "rollback" // to the former version of Kubernetes
)
