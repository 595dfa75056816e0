// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"net/netip"

	"github.com/muster-project/muster/internal/pki"
)

const (
	// ImageGuardService is the unit of `muster-node guard-images`.
	ImageGuardService = "muster-image-guard.service"
	// ImageGuardPort is where it answers containerd, on the loopback address.
	ImageGuardPort = 10263
	// ImageGuardStateDir is its state directory.
	ImageGuardStateDir = "/var/lib/muster-image-guard"
	// PushedImagesPath is the node's copy of the names of the images that were pushed to the registry add-on.
	PushedImagesPath = ImageGuardStateDir + "/pushed"
	// ImageGuardCAPath is a link to the cluster's CA that exists only while the guard runs. containerd would skip a
	// guard that refuses connections, but it pulls nothing if a CA of hosts.toml is missing.
	ImageGuardCAPath = "/run/muster-image-guard/ca.crt"
)

// ImageGuardAddress returns the address on which the guard listens.
func ImageGuardAddress() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), ImageGuardPort)
}

// ImageGuardURL returns the URL of the guard, without a path.
func ImageGuardURL() string { return "http://" + ImageGuardAddress().String() }

// ImageGuardUnit is muster-image-guard.service.
type ImageGuardUnit struct{}

// Render returns the unit file.
func (ImageGuardUnit) Render() ([]byte, error) {
	return render("muster-image-guard.service.tmpl", struct {
		BinDir      string
		Credentials []string
	}{BinDir, certificate(pki.Flannel(""))})
}
