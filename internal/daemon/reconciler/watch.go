// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Watch listens to rtnetlink and nftables.
func (Linux) Watch(ctx context.Context, changed func()) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sources := []struct {
		protocol int
		groups   []int
	}{
		{unix.NETLINK_ROUTE, []int{
			unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE,
			unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV6_NETCONF,
		}},
		{unix.NETLINK_NETFILTER, []int{unix.NFNLGRP_NFTABLES}},
	}
	ended := make(chan error, len(sources))
	for _, s := range sources {
		conn, err := join(s.protocol, s.groups)
		if err != nil {
			return err
		}
		go func() { ended <- listen(ctx, conn, changed) }()
	}
	err := <-ended
	cancel()
	return errors.Join(err, <-ended)
}

func join(protocol int, groups []int) (*netlink.Conn, error) {
	mask := uint32(0)
	for _, g := range groups {
		mask |= 1 << (g - 1)
	}
	conn, err := netlink.Dial(protocol, &netlink.Config{Groups: mask})
	if err != nil {
		return nil, fmt.Errorf("subscribe to netlink protocol %d: %w", protocol, err)
	}
	return conn, nil
}

// listen calls changed after every message: comparing is cheaper than deciding
// which messages matter.
func listen(ctx context.Context, conn *netlink.Conn, changed func()) error {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0)) // ends a pending read; it fails only on a closed socket, which has none
	})
	defer stop()
	for {
		_, err := conn.Receive()
		if ctx.Err() != nil {
			return nil
		}
		// With a full buffer messages were lost, but there was a change.
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return fmt.Errorf("receive from netlink: %w", err)
		}
		changed()
	}
}
