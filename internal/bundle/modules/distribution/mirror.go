// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net/http"
	"strings"
)

// refusedRoot is where hosts send the request for an image that they did not find here, if they must not
// connect to its registry (phases/runtime/registries.go). containerd reports a status 403 with its text
// rather than the 404 before it, so that the events of the pod have the reason.
const refusedRoot = "/refused/v2/"

// pull answers a request that changes nothing. containerd names the registry of an image in the
// parameter ns (OCI distribution specification, "Registry Proxying").
func (s *store) pull(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, refusedRoot) {
		refuse(w, http.StatusForbidden, "DENIED", "the inventory's registries.only does not have this registry, and `muster images push` has not pushed this image")
		return
	}
	if path, ok := strings.CutPrefix(r.URL.Path, "/v2/"); ok && path != "" {
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = "/v2/"+stored(r.URL.Query().Get("ns"), path), ""
	}
	s.images.ServeHTTP(w, r)
}

// stored returns the path here for a path in a registry, by the rule of muster's images.Rename.
func stored(registry, path string) string {
	switch registry {
	case "", "registry.muster.local":
		return path
	case "docker.io":
		return strings.TrimPrefix(path, "library/")
	}
	return strings.ToLower(strings.ReplaceAll(registry, ":", "_")) + "/" + path
}
