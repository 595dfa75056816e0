// SPDX-License-Identifier: Apache-2.0

// Package step defines the changes that muster makes, as types. It has the steps for files, units and objects of the API,
// on which the others build. Those are in its subdirectories, by what they act on.
//
// A step is plain data: it can be compared with reflect.DeepEqual, printed as one line,
// and encoded as JSON. Done reports whether the host is in the wanted state, and Do
// changes it to that state; Do is idempotent. Touches returns what Do may overwrite:
// the agent records its state in the journal before Do runs, so that a reset can
// restore it.
//
// A step may also be a Condition, which waits and whose failure package diagnose
// explains, a Restarter, a Fetcher or an Explainer.
//
// A kind of step is in one place: its type, below that a call of Declare with its stored name, its undo
// and its traits, and its methods. The tests require a sample of each kind.
//
// # What a step promises
//
// Done means correct, not just present: bytes, mode and owner; a certificate from this CA with these names and time
// left; a unit active on these inputs (the hashes of what it was started on are kept in /run/muster/units). A check
// that fails is an error, never "not done". Do is idempotent, and the next run completes one that was interrupted
// anywhere.
//
// A step about certificates fails if the host's clock was set by more than a minute since its facts were read. A member
// of etcd that works is restarted only while the others have a quorum.
package step
