// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/templates"
)

// The objects of a Service, from its name, its address and that of its endpoint. The API server
// reads JSON from etcd as well as protocol buffers.
const (
	serviceJSON = `{"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": %[1]q, "uid": %[1]q}, "spec": {"type": "ClusterIP",
		"clusterIP": %[2]q, "clusterIPs": [%[2]q], "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack", "ports": [{"port": 80}]}}`
	addressJSON = `{"apiVersion": "networking.k8s.io/v1", "kind": "IPAddress", "metadata": {"name": %[2]q, "uid": %[2]q, "labels": {
		"ipaddress.kubernetes.io/ip-family": "IPv4", "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}},
		"spec": {"parentRef": {"resource": "services", "namespace": "default", "name": %[1]q}}}`
	sliceJSON = `{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"namespace": "default", "name": %[1]q, "uid": %[2]q,
		"labels": {"kubernetes.io/service-name": %[1]q}}, "addressType": "IPv4", "ports": [{"port": 8080}], "endpoints": [{"addresses": [%[2]q]}]}`
)

// createServices writes Services into etcd, each with one endpoint that does not exist. Through the
// API each takes longer than the one before: for a new address the API server counts all others twice
// (pkg/registry/core/service/ipallocator/ipallocator.go, createIPAddress).
func createServices(ctx context.Context, c *labcluster.Cluster, count int) error {
	config, err := etcdCredentials(ctx, c)
	if err != nil {
		return err
	}
	var transactions []map[string]string
	for i := range count {
		name := fmt.Sprint("s-", i)
		address, endpoint := fmt.Sprintf("10.96.%d.%d", 100+i/250, 1+i%250), fmt.Sprintf("10.244.%d.%d", 100+i/250, 1+i%250)
		// One revision has one object of each kind: a watch that is resumed skips the rest of a revision.
		transactions = append(transactions, map[string]string{
			"/registry/services/specs/default/" + name: fmt.Sprintf(serviceJSON, name, address),
			"/registry/ipaddresses/" + address:         fmt.Sprintf(addressJSON, name, address),
			"/registry/endpointslices/default/" + name: fmt.Sprintf(sliceJSON, name, endpoint),
		})
	}
	return etcdtest.Remote{Address: "10.77.0.11:2379", TLS: config, Dial: c.Lab.Dial}.Write(ctx, transactions)
}

// etcdCredentials returns those of the API server on cp-1.
func etcdCredentials(ctx context.Context, c *labcluster.Cluster) (*tls.Config, error) {
	ca, noCA := c.Lab.Run(ctx, "cp-1", "cat "+templates.PKIDir+"/etcd/ca.crt")
	both, noKey := c.Lab.Run(ctx, "cp-1", "cat "+templates.PKIDir+"/apiserver-etcd-client.crt "+templates.PKIDir+"/apiserver-etcd-client.key")
	pair, noPair := tls.X509KeyPair([]byte(both), []byte(both))
	if err := errors.Join(noCA, noKey, noPair); err != nil {
		return nil, fmt.Errorf("read the credentials for etcd: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS13}, nil
}
