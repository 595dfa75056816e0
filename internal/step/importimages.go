// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// pullIntentsDir has a file for each image that the kubelet is pulling (pkg/kubelet/images/pullmanager).
const pullIntentsDir = "/var/lib/kubelet/image_manager/pulling"

// importing keeps a restart of containerd from interrupting the import of another task.
var importing sync.RWMutex

// ImportImages runs an import, and ends the kubelet's pulls of these images by a restart of containerd, which does not affect containers.
//
// While one pod pulls an image, the kubelet has all others pull it too, to verify their credentials. Without a network
// each pull takes up to a minute to fail, so a few pods would keep each other from the imported image for good.
func ImportImages(ctx context.Context, h *host.Host, names []string, run func() error) error {
	importing.RLock()
	err := run()
	importing.RUnlock()
	if err != nil || !isPulled(os.DirFS(h.Path(pullIntentsDir)), names) {
		return err
	}
	importing.Lock()
	defer importing.Unlock()
	return h.Units.Restart(ctx, templates.ContainerdService)
}

func isPulled(intents fs.FS, names []string) bool {
	files, _ := fs.Glob(intents, "sha256-*") // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		var intent struct{ Image string }     // as its pod names it
		text, _ := fs.ReadFile(intents, file) // the pull may have ended
		return json.Unmarshal(text, &intent) == nil && slices.ContainsFunc(names, func(name string) bool {
			return strings.HasSuffix("/"+name, "/"+intent.Image) || strings.HasSuffix("/"+name, "/"+intent.Image+":latest")
		})
	})
}
