// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"maps"
	"sync"
)

// cache holds the objects of one kind, as last received from the API server.
type cache[T interface{ meta() metadata }] struct {
	mu    sync.Mutex
	byUID map[string]T
}

// all returns the objects by their UIDs, and nil before the first list.
func (c *cache[T]) all() map[string]T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byUID)
}

func (c *cache[T]) replace(all []T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byUID = map[string]T{}
	for _, one := range all {
		c.byUID[one.meta().UID] = one
	}
}

func (c *cache[T]) update(event string, one T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if event == "DELETED" {
		delete(c.byUID, one.meta().UID)
		return
	}
	c.byUID[one.meta().UID] = one
}
