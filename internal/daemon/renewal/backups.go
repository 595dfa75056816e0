// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// sendBackups serves the backups of this control plane to the hosts that keep replicas. The signer does that
// because it is the one server of muster that authenticates the hosts of the cluster.
func (s *Signer) sendBackups(w http.ResponseWriter, r *http.Request) {
	err := s.checkReplicaHost(r)
	if err == nil {
		defer debug.FreeOSMemory() // the signer idles for minutes, and would keep its heap
		replica.Handler(s.Host.Path(templates.BackupDir))(w, r)
		return
	}
	s.Logf("backups for %s: not sent: %v", r.RemoteAddr, err)
	http.Error(w, err.Error(), statusOf(err))
}

// checkReplicaHost returns an error unless the client has the balancer's certificate of a listed host.
func (s *Signer) checkReplicaHost(r *http.Request) error {
	list, err := os.ReadFile(s.Host.Path(templates.ReplicaHostsPath))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names := strings.Fields(string(list))
	presented := r.TLS.PeerCertificates[0]
	i := slices.IndexFunc(names, func(name string) bool { return pki.Describes(pki.Balancer(name), presented) == nil })
	if i < 0 || caOf(r.TLS.ServerName) != pki.Kubernetes {
		return refuse("%q is not among the hosts that keep replicas: run `muster apply`", presented.Subject.CommonName)
	}
	left, err := s.left(r.Context(), names[i])
	if err == nil && issuedBefore(presented, left) {
		return refuse("the presented certificate is that of a machine that has left the cluster")
	}
	return err
}

// BackupClient returns a client with which a node fetches backups from signers. It has no limit for the time of a request.
func BackupClient(h *host.Host, node string) (*http.Client, error) {
	client, err := upstream{host: h, name: node}.client(pki.Balancer(node))
	if err != nil {
		return nil, err
	}
	client.Timeout = 0
	return client, nil
}
