// SPDX-License-Identifier: Apache-2.0

// Package autoscaler is the cloud provider "externalgrpc" of Kubernetes' cluster-autoscaler. Its calls only read and
// write the records of the pools, so any control plane answers within the client's five seconds.
package autoscaler

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/templates"
)

const service = "clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider"

// Listen serves a provider at an address of this host until stop is called.
func Listen(address netip.Addr, p Provider) (stop func(), err error) {
	listener, err := net.Listen("tcp", netip.AddrPortFrom(address, workerpool.Port).String())
	if err != nil {
		return nil, fmt.Errorf("listen for cluster-autoscaler: %w", err)
	}
	return serve(listener, templates.PKIDir, p), nil
}

func serve(listener net.Listener, pkiDir string, p Provider) (stop func()) {
	config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return currentTLS(pkiDir) }}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, HandlerType: (*any)(nil), Methods: methods}, p)
	go func() { _ = server.Serve(listener) }() // it retries until Stop
	return func() {
		server.Stop()
		listener.Close() // in case Serve has not begun
	}
}

// currentTLS reads the files for each connection, because they are renewed. Each kubelet has a certificate of the same CA, so the name decides.
func currentTLS(dir string) (*tls.Config, error) {
	own := pki.PodServer(kube.System, workerpool.Program)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, own.CertFile()), filepath.Join(dir, own.KeyFile()))
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(filepath.Join(dir, own.CA.CertFile()))
	if err != nil {
		return nil, err
	}
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(ca)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients,
		VerifyConnection: func(c tls.ConnectionState) error {
			if c.PeerCertificates[0].Subject.CommonName != pki.PodClient(kube.System, workerpool.Autoscaler).CommonName {
				return errors.New("the certificate is not that of cluster-autoscaler")
			}
			return nil
		},
	}, nil
}

// method describes one call of the service.
func method[Request, Answer any](name string, call func(Provider, context.Context, *Request) (*Answer, error)) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(provider any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		request := new(Request)
		if err := decode(request); err != nil {
			return nil, err
		}
		return call(provider.(Provider), ctx, request)
	}}
}
