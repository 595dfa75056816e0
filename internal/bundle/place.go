// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"fmt"
	"os"
	"path/filepath"
)

// DirVariable is the environment variable that replaces the default directory of a bundle.
const DirVariable = "MUSTER_BUNDLE"

// CacheDir returns the directory in the user's cache directory that has a bundle for each version of Kubernetes.
func CacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a place for the bundle: %w; set %s", err, DirVariable)
	}
	return filepath.Join(cache, "muster", "bundles"), nil
}
