// SPDX-License-Identifier: Apache-2.0

// Package noetcd stands for github.com/flannel-io/flannel/pkg/subnet/etcd in
// muster's flanneld, which keeps its subnets in the API of Kubernetes. It has what
// the main package of flannel uses, without etcd's client and gRPC.
package noetcd

import (
	"context"
	"errors"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/subnet"
)

// EtcdConfig has the flags about etcd. They have no effect.
type EtcdConfig struct {
	Endpoints                 []string
	Keyfile, Certfile, CAFile string
	Prefix                    string
	Username, Password        string
}

// NewLocalManager returns an error: this flanneld needs --kube-subnet-mgr.
func NewLocalManager(context.Context, *EtcdConfig, ip.IP4Net, ip.IP6Net, int) (subnet.Manager, error) {
	return nil, errors.New("flanneld was built without etcd: start it with --kube-subnet-mgr, which stores subnets in the API of Kubernetes")
}
