// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/credentials/secret"
)

// RegistryHeader begins every file of RegistryHosts. muster deletes no other file beside them.
const RegistryHeader = "# Written by `muster apply` from the inventory's entry registries.\n"

// RegistryHosts is the file hosts.toml for one registry, or for all without a file
// (containerd, core/remotes/docker/config/hosts.go). containerd reads it for each image that it pulls.
type RegistryHosts struct {
	Mirrors []RegistryHost // tried first, in this order
	// Server is tried last. Without a URL, it is the registry itself.
	Server RegistryHost
	// Refused is the reason why images are refused; then the other fields are not used. It is in the
	// events of pods.
	Refused string `json:",omitempty"`
}

// RegistryHost is a registry or a mirror.
type RegistryHost struct {
	URL      string      // as inventory.Registries.Mirrors
	CA       string      `json:",omitempty"` // file on the host; empty: the CAs of the host
	Client   string      `json:",omitempty"` // file on the host with a client certificate and its key; may be empty
	User     string      `json:",omitempty"` // empty: without a login
	Password secret.Text `json:",omitempty"`
	// DialTimeout is how long containerd waits for each connection before it tries the next host; 0: 30 s.
	DialTimeout time.Duration `json:",omitempty"`
}

// Render returns the TOML document. It has passwords.
func (h RegistryHosts) Render() ([]byte, error) {
	if h.Refused != "" {
		h = RegistryHosts{Refused: h.Refused}
	}
	for i := range h.Mirrors {
		if h.Mirrors[i].URL == "" {
			return nil, fmt.Errorf("hosts.toml: mirror %d has no URL", i)
		}
	}
	return render("hosts.toml.tmpl", struct {
		RegistryHosts
		Header string
	}{h, RegistryHeader})
}

// Root returns the URL below which the host has the names of images. Without a path in URL, that is
// /v2 (OCI distribution specification). A path is that of a project, as in https://harbor.example.org/hub,
// unless it has the v2 already.
func (h RegistryHost) Root() (string, error) {
	u, err := url.Parse(h.URL)
	if err != nil {
		return "", err
	}
	p := path.Clean("/" + u.Path)
	if !strings.HasPrefix(p+"/", "/v2/") && !strings.HasSuffix(p, "/v2") {
		p = path.Join("/v2", p)
	}
	u.Path = p
	return u.String(), nil
}

// Login returns the value of the header Authorization. containerd sends it to the registry, and to the server
// that issues its tokens.
func (h RegistryHost) Login() string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(h.User+":"+string(h.Password)))
}
