// SPDX-License-Identifier: Apache-2.0

package etcdtest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

// Remote is a member that runs elsewhere, such as on a lab machine.
type Remote struct {
	Address string // host:port for clients
	TLS     *tls.Config
	Dial    func(ctx context.Context, address string) (net.Conn, error)
}

// Write commits transactions, each of values by their keys, in any order. It returns the first error.
func (r Remote) Write(ctx context.Context, transactions []map[string]string) error {
	client, err := clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: []string{"https://" + r.Address}, TLS: r.TLS, DialTimeout: time.Minute, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(r.Dial)},
	})
	if err != nil {
		return fmt.Errorf("connect to etcd at %s: %w", r.Address, err)
	}
	defer client.Close() //nolint:errcheck // all is written
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(32)
	for _, values := range transactions {
		var puts []clientv3.Op
		for key, value := range values {
			puts = append(puts, clientv3.OpPut(key, value))
		}
		group.Go(func() error {
			_, err := client.Txn(ctx).Then(puts...).Commit()
			return err
		})
	}
	return group.Wait()
}
