// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/muster-project/muster/e2e/bench/labcluster"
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
// API 10,000 take 45 minutes here: for each new address the API server counts all others twice
// (pkg/registry/core/service/ipallocator/ipallocator.go, createIPAddress).
func createServices(ctx context.Context, c *labcluster.Cluster, count int) error {
	etcd, err := connectEtcd(ctx, c)
	if err != nil {
		return err
	}
	defer etcd.Close() //nolint:errcheck // all is written
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(32)
	for i := range count {
		name := fmt.Sprint("s-", i)
		address, endpoint := fmt.Sprintf("10.96.%d.%d", 100+i/250, 1+i%250), fmt.Sprintf("10.244.%d.%d", 100+i/250, 1+i%250)
		// One revision has one object of each kind: a watch that is resumed skips the rest of a revision.
		group.Go(func() error {
			_, err := etcd.Txn(ctx).Then(
				clientv3.OpPut("/registry/services/specs/default/"+name, fmt.Sprintf(serviceJSON, name, address)),
				clientv3.OpPut("/registry/ipaddresses/"+address, fmt.Sprintf(addressJSON, name, address)),
				clientv3.OpPut("/registry/endpointslices/default/"+name, fmt.Sprintf(sliceJSON, name, endpoint)),
			).Commit()
			return err
		})
	}
	return group.Wait()
}

// connectEtcd connects to the member on cp-1 as the API server does.
func connectEtcd(ctx context.Context, c *labcluster.Cluster) (*clientv3.Client, error) {
	ca, noCA := c.Lab.Run(ctx, "cp-1", "cat "+templates.PKIDir+"/etcd/ca.crt")
	both, noKey := c.Lab.Run(ctx, "cp-1", "cat "+templates.PKIDir+"/apiserver-etcd-client.crt "+templates.PKIDir+"/apiserver-etcd-client.key")
	pair, noPair := tls.X509KeyPair([]byte(both), []byte(both))
	if err := errors.Join(noCA, noKey, noPair); err != nil {
		return nil, fmt.Errorf("read the credentials for etcd: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	dial := func(ctx context.Context, address string) (net.Conn, error) { return c.Lab.Dial(ctx, address) }
	return clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: []string{"https://10.77.0.11:2379"}, DialTimeout: time.Minute, Logger: zap.NewNop(),
		TLS:         &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS13},
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
}
