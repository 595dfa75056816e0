// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"slices"
	"time"
)

// Kind is what a Task does.
type Kind string

// The kinds of tasks.
const (
	BackUp   Kind = "backup"   // all volumes, and copy them to the destinations
	Move     Kind = "move"     // the volumes of some pods to another node
	Restore  Kind = "restore"  // the volumes of some pods from their backups
	HandOver Kind = "handover" // the repositories on Node to other nodes
)

// Stage is how far a Task is. It is stored before its work begins.
type Stage string

// The stages. While a task is Stopping or Switching, its PersistentVolumes are deleted, so that no pod can start with them.
const (
	Preparing Stage = ""          // the data is copied while the pods run
	Stopping  Stage = "stopping"  // the pods are evicted, and the rest is copied
	Switching Stage = "switching" // the new data is complete, and gets the PersistentVolumes
	Reverting Stage = "reverting" // the old data gets them again
	Done      Stage = "done"
	Failed    Stage = "failed"
)

// Task is a request to the controller, with its progress.
type Task struct {
	Schema  string    `json:"schema"`
	Name    string    `json:"name"`
	Kind    Kind      `json:"kind"`
	Created time.Time `json:"created"`
	Node    string    `json:"node,omitempty"` // that gets the volumes; the controller chooses one if it is empty
	Leaving []string  `json:"leaving,omitempty"`
	// Lost is set if the volumes have no data. The task never fails then, and is repeated until it succeeds or the claims are deleted.
	Lost bool `json:"lost,omitempty"`
	// Stopped is set for the last backup of a site, whose kubelets and pods no longer run.
	Stopped bool `json:"stopped,omitempty"`
	// Timeout limits the eviction of the pods.
	Timeout time.Duration `json:"timeout,omitempty"`
	Items   []Item        `json:"items,omitempty"`

	Stage Stage `json:"stage,omitempty"`
	// Detached is set once the task may have deleted the PersistentVolumes.
	Detached bool   `json:"detached,omitempty"`
	Progress string `json:"progress,omitempty"`
	Problem  string `json:"problem,omitempty"`
	// Failures counts the attempts that have ended with the error in Progress.
	Failures int `json:"failures,omitempty"`
}

// Item is one volume of a task.
type Item struct {
	Object Object `json:"object"` // as it was before the task
	// From, Choice and NotBefore select the backup of a restore. Restored is its time.
	From      Origin    `json:"from,omitzero"`
	Choice    Choice    `json:"choice,omitzero"`
	NotBefore time.Time `json:"notBefore,omitzero"`
	Restored  time.Time `json:"restored,omitzero"`
	// Directory gets the new data. With InPlace it then gets the name of the old one.
	Directory string `json:"directory,omitempty"`
	InPlace   bool   `json:"inPlace,omitempty"`
	// Replaces reports whether there is old data to keep.
	Replaces bool `json:"replaces,omitempty"`
}

// Origin names the volume of which a backup was created.
type Origin struct {
	Claim  string `json:"claim"`
	Volume string `json:"volume"`
}

// Ended reports whether the task has succeeded or failed.
func (t Task) Ended() bool { return t.Stage == Done || t.Stage == Failed }

// Claims returns those of the task's volumes.
func (t Task) Claims() []string {
	var all []string
	for _, item := range t.Items {
		all = append(all, item.Object.Claim())
	}
	return all
}

// Has reports whether a PersistentVolume is among the items.
func (t Task) Has(volume string) bool {
	return slices.ContainsFunc(t.Items, func(item Item) bool { return item.Object.Metadata.Name == volume })
}
