// SPDX-License-Identifier: Apache-2.0

// Package revocations names the ConfigMaps that list departed machines once the first one is full. An object holds 1 MiB.
package revocations

import (
	"crypto/sha256"
	"fmt"
)

// Label is that of all shards.
const Label = "muster/revocations"

// Shard returns the name of the ConfigMap for a node, which is one of 256.
func Shard(node string) string {
	return fmt.Sprintf("muster-revocations-%02x", sha256.Sum256([]byte(node))[0])
}
