// SPDX-License-Identifier: Apache-2.0

// Package autoscalertest imitates the client in cluster-autoscaler's cloud provider "externalgrpc".
// It shares no code with the server, and encodes its messages with the protobuf library.
package autoscalertest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	corev1 "k8s.io/api/core/v1"
)

// Client makes the autoscaler's calls.
type Client struct{ *grpc.ClientConn }

// Dial connects as the cloud-config of muster says. The certificates and the key are in PEM.
func Dial(dial func(context.Context) (net.Conn, error), cert, key, ca []byte) (Client, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return Client{}, err
	}
	config := &tls.Config{ServerName: "muster-pools.kube-system.svc", Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	conn, err := grpc.NewClient("passthrough:muster-pools", grpc.WithTransportCredentials(credentials.NewTLS(config)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))
	return Client{conn}, err
}

func (c Client) call(ctx context.Context, method string, request, response protoadapt.MessageV1) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return c.Invoke(ctx, "/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider/"+method, request, response)
}

// View is what one loop has learned about a node group.
type View struct {
	Min, Max, Target int32
	Nodes            []string
	Instances        []*Instance
	Template         corev1.Node
}

// Loop makes the calls with which the autoscaler begins each loop, and returns the node groups by their IDs.
func (c Client) Loop(ctx context.Context, nodes ...*Node) (map[string]*View, error) {
	for _, method := range []string{"Refresh", "GPULabel", "GetAvailableGPUTypes"} {
		if err := c.call(ctx, method, &empty{}, &empty{}); err != nil {
			return nil, err
		}
	}
	var all groups
	if err := c.call(ctx, "NodeGroups", &empty{}, &all); err != nil {
		return nil, err
	}
	views := map[string]*View{}
	for _, g := range all.Groups {
		views[g.ID] = &View{Min: g.Min, Max: g.Max}
	}
	for _, n := range nodes {
		var of groups
		if err := c.call(ctx, "NodeGroupForNode", &nodesOf{Nodes: []*Node{n}}, &of); err != nil {
			return nil, err
		}
		for _, g := range of.Groups {
			views[g.ID].Nodes = append(views[g.ID].Nodes, n.Name)
		}
	}
	for id, v := range views {
		if err := c.describe(ctx, &group{ID: id}, v); err != nil {
			return nil, err
		}
	}
	return views, nil
}

func (c Client) describe(ctx context.Context, g *group, v *View) error {
	var node template
	var target size
	var all instances
	err := errors.Join(
		optional(c.call(ctx, "NodeGroupTemplateNodeInfo", g, &node)),
		c.call(ctx, "NodeGroupTargetSize", g, &target),
		c.call(ctx, "NodeGroupNodes", g, &all),
		optional(c.call(ctx, "NodeGroupGetOptions", g, &empty{})),
	)
	v.Target, v.Instances = target.Size, all.Instances
	return errors.Join(err, v.Template.Unmarshal(node.Bytes))
}

func optional(err error) error {
	if status.Code(err) == codes.Unimplemented {
		return nil
	}
	return err
}

// Increase asks for more nodes.
func (c Client) Increase(ctx context.Context, id string, delta int32) error {
	return c.call(ctx, "NodeGroupIncreaseSize", &size{Size: delta, ID: id}, &empty{})
}

// Decrease cancels requests. delta is negative.
func (c Client) Decrease(ctx context.Context, id string, delta int32) error {
	return c.call(ctx, "NodeGroupDecreaseTargetSize", &size{Size: delta, ID: id}, &empty{})
}

// Delete asks for the deletion of nodes.
func (c Client) Delete(ctx context.Context, id string, nodes ...*Node) error {
	return c.call(ctx, "NodeGroupDeleteNodes", &nodesOf{Nodes: nodes, ID: id}, &empty{})
}
