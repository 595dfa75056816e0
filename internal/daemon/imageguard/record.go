// SPDX-License-Identifier: Apache-2.0

package imageguard

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

// recordName is the ConfigMap to which the registry adds each name before it accepts the image
// (internal/bundle/modules/distribution/record.go).
const recordName = "registry-images"

type record struct {
	Data struct {
		Names string // one a line
	}
}

// readTimeout is how long a pull waits for the API before the copy decides.
const readTimeout = 2 * time.Second

// pushed returns the names of all pushed images: from the API, or else from the node's copy.
func (g Guard) pushed(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	current, errAPI := kube.Read[record](kube.Reader(ctx, g.API, g.As), kube.SystemConfigMaps+"/"+recordName)
	if errAPI == nil {
		return strings.Fields(current.Data.Names), nil
	}
	text, err := os.ReadFile(g.Host.Path(templates.PushedImagesPath))
	switch {
	case err == nil:
		return strings.Fields(string(text)), nil
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case notCreated(errAPI):
		return nil, nil
	}
	return nil, errAPI
}

// notCreated reports whether the API has no record, or no role to read it. An apply creates both after it has
// started the guards, and nodes have to pull images in between.
func notCreated(err error) bool {
	var status *kube.StatusError
	return errors.As(err, &status) && (status.Code == http.StatusNotFound || status.Code == http.StatusForbidden)
}

// KeepCopy writes each version of the record to the node's disk until ctx ends. A machine that fails can take both the
// registry and the API with it. A deleted record leaves the copy as it is.
func (g Guard) KeepCopy(ctx context.Context) {
	save := func(r record) {
		path := g.Host.Path(templates.PushedImagesPath)
		// Host.WriteFile sets the owner, which the unit's sandbox forbids.
		if err := atomicfile.Write(path, 0o600, []byte(r.Data.Names)); err != nil {
			// An outdated copy would let newer names through.
			g.Log.Printf("save the names of pushed images: %v", errors.Join(err, os.RemoveAll(path)))
		}
	}
	listed := func(all []record) {
		for _, r := range all {
			save(r)
		}
	}
	changed := func(_ string, r record) { save(r) }
	var failing bool
	for {
		err := kube.Follow(ctx, g.API, g.As, kube.SystemConfigMaps+"?fieldSelector=metadata.name%3D"+recordName, listed, changed)
		if err != nil && !failing && ctx.Err() == nil {
			g.Log.Printf("follow the names of pushed images: %v", err)
		}
		failing = err != nil
		if !poll.Sleep(ctx, 5*time.Second) {
			return
		}
	}
}
