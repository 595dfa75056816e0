// SPDX-License-Identifier: Apache-2.0

// Package imageguard keeps containerd from pulling an image elsewhere that was pushed to the registry add-on.
//
// containerd resolves a tag at one host after the other, whatever the error of each. The guard is the host after the
// add-on's registry, so it receives only the tags that the registry has not resolved. For a name that was pushed it
// ends the search, in the one way that containerd has: if a host answers HEAD without a digest, containerd sends GET,
// and returns an error of that request without trying another host (core/remotes/docker/resolver.go, Resolve).
// Image verifiers are no alternative: only the transfer service calls them, which muster does not use for pulls.
package imageguard

import (
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
)

// Guard is the HTTP handler for containerd's requests.
type Guard struct {
	API  kube.StreamAPI
	As   kube.Credentials
	Host *host.Host // has the copy of the record
	Log  *log.Logger
}

// tagPath does not match requests for a digest, whose content containerd verifies.
var tagPath = regexp.MustCompile(`^/v2/(.+)/manifests/([^/:]+)$`)

// ServeHTTP answers with 404 if containerd may try the next host. The path /v2/ is the health check.
func (g Guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v2/" {
		return
	}
	parts := tagPath.FindStringSubmatch(r.URL.Path)
	if parts == nil {
		http.NotFound(w, r)
		return
	}
	name := pushedName(r.URL.Query().Get("ns"), parts[1]) + ":" + parts[2]
	pushed, err := g.pushed(r.Context())
	switch {
	case err != nil:
		g.refuse(w, r, fmt.Sprintf("%s is not pulled, because this node cannot check whether it was pushed to the cluster's registry: %v: run `muster status`", name, err))
	case slices.Contains(pushed, name):
		g.refuse(w, r, fmt.Sprintf("%s was pushed to the cluster's registry, which is down or has lost it, and is not pulled from elsewhere: "+
			"run `muster status`; if the registry works, push the image again, or release its name with `muster images remove`", name))
	default:
		http.NotFound(w, r)
	}
}

// pushedName returns the path in the add-on's registry for a path in another registry, by the rule of images.Rename.
func pushedName(registry, path string) string {
	if registry == "docker.io" {
		return strings.TrimPrefix(path, "library/")
	}
	return strings.ToLower(strings.ReplaceAll(registry, ":", "_")) + "/" + path
}

// refuse ends containerd's search. The reason is in the events of the pod.
func (g Guard) refuse(w http.ResponseWriter, r *http.Request, reason string) {
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusOK)
		return
	}
	g.Log.Print(reason)
	type registryError struct { // OCI distribution specification, "Error Codes"
		Code    string `json:"code"`
		Message string `json:"message"`
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusForbidden)
	_ = json.NewEncoder(w).Encode(map[string][]registryError{"errors": {{"DENIED", reason}}}) // fails if the client has left
}
