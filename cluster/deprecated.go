// SPDX-License-Identifier: Apache-2.0

package cluster

import "github.com/muster-project/muster/internal/prose"

// ShortList joins the first names, and counts the others.
//
// Deprecated: It is a part of muster's messages, whose wording may change.
func ShortList(names []string) string { return prose.ShortList(names) }
