// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/internal/network/pathmtu"
)

// namespace is a network namespace that exists while its file is open, and so
// ends with the process.
type namespace struct{ file *os.File }

func newNamespace() (*namespace, error) {
	var n namespace
	err := onThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		n.file, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	return &n, err
}

// onThread runs do on a thread of its own, which ends with it, so that changes to
// the thread do not affect others.
func onThread(do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		done <- do()
	}()
	return <-done
}

// path returns a path of the namespace for other processes.
func (n *namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.file.Fd()) }

// inside runs do in the namespace; sockets that it opens stay there.
func (n *namespace) inside(do func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the pod's network: %w", err)
		}
		return do()
	})
}

// Dial connects from the namespace to an IP address and port. For a single
// address net.Dialer uses no other goroutine.
func (n *namespace) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	inside := n.inside(func() error {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
		return nil
	})
	return conn, errors.Join(inside, err)
}

// dialer returns a Dial that uses a number of threads, which stay in the namespace until stop is called.
// It takes less time for a connection than Dial, which starts a thread for each.
func (n *namespace) dialer(threads int) (dial netprobe.Dial, stop func()) {
	calls, ended := make(chan func(outside error)), make(chan struct{})
	serve := func(outside error) {
		for {
			select {
			case call := <-calls:
				call(outside)
			case <-ended:
				return
			}
		}
	}
	for range threads {
		go func() {
			if err := n.inside(func() error { serve(nil); return nil }); err != nil {
				serve(err)
			}
		}()
	}
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		done := make(chan struct{})
		call := func(outside error) {
			defer close(done)
			if err = outside; err == nil {
				conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
			}
		}
		select {
		case calls <- call:
			<-done
			return conn, err
		case <-ended:
			return nil, net.ErrClosed
		}
	}, func() { close(ended) }
}

func (n *namespace) listen(ctx context.Context, network, address string) (l net.Listener, err error) {
	inside := n.inside(func() error {
		l, err = (&net.ListenConfig{}).Listen(ctx, network, address)
		return nil
	})
	return l, errors.Join(inside, err)
}

// listenPacket receives packets by UDP. Its answers are never fragmented, so that a packet that
// returns has passed the network whole in both directions.
func (n *namespace) listenPacket(ctx context.Context, at netip.AddrPort) (conn net.PacketConn, err error) {
	inside := n.inside(func() error {
		conn, err = (&net.ListenConfig{}).ListenPacket(ctx, "udp", at.String())
		return nil
	})
	if socket, ok := conn.(*net.UDPConn); ok {
		err = pathmtu.DontFragment(socket, at.Addr().Is6())
	}
	return conn, errors.Join(inside, err)
}
