// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// file is one file of a machine or of the root image, owned by root.
type file struct {
	path string // below /, without a leading slash
	mode int64
	data string
}

// seed gives the files that tell one machine from another. They are unpacked
// at its first boot, before systemd starts.
func seed(name, machineID, authorizedKey string, host keyPair, address, gateway netip.Addr) []file {
	return []file{
		{"etc/hostname", 0o644, name + "\n"},
		{"etc/hosts", 0o644, "127.0.0.1 localhost\n::1 localhost ip6-localhost\n" + address.String() + " " + name + "\n"},
		// Nothing answers there, at once. Without the file no pod gets a sandbox.
		{"etc/resolv.conf", 0o644, "nameserver " + gateway.String() + "\n"},
		// The device claims to take packets in pieces, and sends garbage for
		// those that a tunnel or a bridge hands it so.
		{"etc/udev/rules.d/70-lab.rules", 0o644, `ACTION=="add", SUBSYSTEM=="net", KERNEL=="vec0", ` +
			`RUN+="/usr/sbin/ethtool -K vec0 tx-scatter-gather-fraglist off"` + "\n"},
		{"etc/machine-id", 0o444, machineID + "\n"},
		{"etc/ssh/ssh_host_ed25519_key", 0o600, string(host.private)},
		{"etc/ssh/ssh_host_ed25519_key.pub", 0o644, host.public + "\n"},
		{"root/.ssh/authorized_keys", 0o600, authorizedKey + "\n"},
	}
}

// adaptSeed adds the key of the system's login, and the configuration of its network manager,
// which then writes resolv.conf.
func (s system) adaptSeed(files []file, authorizedKey string, address, gateway netip.Addr) []file {
	if !s.isDefault() {
		files = append(files, file{"etc/ssh/authorized_keys/" + loginUser, 0o644, authorizedKey + "\n"})
	}
	if s.network == byInit {
		return files
	}
	files = slices.DeleteFunc(files, func(f file) bool { return f.path == "etc/resolv.conf" })
	config := map[networkManager]file{
		byNetplan:        {"etc/netplan/50-lab.yaml", 0o600, netplanConfig},
		byNetworkManager: {"etc/NetworkManager/system-connections/vec0.nmconnection", 0o600, networkManagerConfig},
	}[s.network]
	config.data = fmt.Sprintf(config.data, address, gateway, address6Of(address), address6Of(gateway))
	return append(files, config)
}

const netplanConfig = `network:
  version: 2
  ethernets:
    vec0:
      addresses: ["%[1]s/24", "%[3]s/64"]
      routes: [{to: default, via: "%[2]s"}, {to: default, via: "%[4]s"}]
      nameservers: {addresses: ["%[2]s"]}
      accept-ra: false
`

const networkManagerConfig = `[connection]
id=vec0
type=ethernet
interface-name=vec0

[ipv4]
method=manual
address1=%[1]s/24,%[2]s
dns=%[2]s

[ipv6]
method=manual
address1=%[3]s/64,%[4]s
`

// archive packs files with their directories. The directories' modes are those
// of the image, except .ssh, which sshd wants closed.
func archive(files []file) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		if strings.Contains(f.path, "/.ssh/") {
			dir := f.path[:strings.LastIndexByte(f.path, '/')+1]
			if err := w.WriteHeader(&tar.Header{Name: dir, Typeflag: tar.TypeDir, Mode: 0o700, ModTime: time.Unix(0, 0)}); err != nil {
				return nil, fmt.Errorf("pack %s: %w", dir, err)
			}
		}
		header := &tar.Header{Name: f.path, Typeflag: tar.TypeReg, Mode: f.mode, Size: int64(len(f.data)), ModTime: time.Unix(0, 0)}
		if err := w.WriteHeader(header); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.path, err)
		}
		if _, err := w.Write([]byte(f.data)); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.path, err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("pack: %w", err)
	}
	return out.Bytes(), nil
}

// newMachineID makes an identity as machine-id(5) describes it.
func newMachineID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never returns an error since Go 1.24
	return hex.EncodeToString(id[:])
}
