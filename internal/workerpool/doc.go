// SPDX-License-Identifier: Apache-2.0

// Package workerpool has the records of worker pools, which muster-pools writes and the commands read.
//
// All records are in one ConfigMap, so that a change of a pool's size and of its members is one conditional write.
// Nodes cannot write it. Each phase of a member is recorded before its work begins:
//
//	creating ─▶ joining ─▶ ready ─▶ leaving ─▶ deleting
//
// Every phase can lead directly to deleting, and no member returns from the last two. So a new leader continues from the
// records alone, and a late call of a former leader cannot delete a machine that is wanted. Names of members are never reused.
package workerpool
