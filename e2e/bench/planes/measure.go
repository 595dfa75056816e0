// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

const (
	vip = "10.77.0.9" // no machine of a lab has it
	// recovery is how long a machine may take to be part of the control plane again.
	recovery = 10 * time.Minute
)

// bench is a lab with a cluster.
type bench struct{ *labcluster.Cluster }

func measure(ctx context.Context, o options, progress io.Writer) (r results, err error) {
	c, err := labcluster.Up(ctx, lab.Spec{Name: o.lab, Machines: lab.Standard(3, 2, 0, 0)}, progress)
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return r, err
	}
	b := &bench{c}
	if err := b.Configure("", "vip: "+vip); err != nil {
		return r, err
	}
	if r.init, err = b.Timed(ctx, "init"); err != nil {
		return r, err
	}
	if r.apply, err = b.Timed(ctx, "apply"); err != nil {
		return r, err
	}
	if r.cuts, err = b.cuts(ctx, o.rounds); err != nil {
		return r, err
	}
	if err := errors.Join(b.Lab.Erase(ctx, "cp-1"), b.Lab.Start(ctx, "cp-1")); err != nil {
		return r, err
	}
	r.replace, err = b.Timed(ctx, "replace", "cp-1")
	return r, err
}

// cuts takes the power from each control plane in turn.
func (b *bench) cuts(ctx context.Context, rounds int) ([]cut, error) {
	var all []cut
	for i := range rounds {
		leader, err := b.awaitRecovery(ctx)
		if err != nil {
			return nil, err
		}
		c, err := b.cut(ctx, fmt.Sprintf("cp-%d", i%3+1), leader)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	_, err := b.awaitRecovery(ctx)
	return all, err
}

// cut takes the power from one control plane, and starts it again. Clients write only
// meanwhile: with them, a machine that shares two cores with four others needs minutes more to
// return.
func (b *bench) cut(ctx context.Context, machine, leader string) (cut, error) {
	c := cut{leader: machine == leader}
	writers, stop, err := b.writers(ctx)
	defer stop()
	if err != nil {
		return c, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, recovery, fmt.Errorf("not within %v", recovery))
	defer cancel()
	if _, err := outage.During(ctx, writers, func() error { return nil }); err != nil { // until they are answered
		return c, err
	}
	outages, err := outage.During(ctx, writers, func() error { return b.Lab.Kill(ctx, machine) })
	if err != nil {
		return c, err
	}
	for i, o := range outages {
		b.Logf("%s without power (leader: %v), by %s: %s", machine, c.leader, ways[i], o)
		c.windows = append(c.windows, o.Longest)
	}
	return c, b.Lab.Start(ctx, machine)
}

// writers returns one for each of the ways.
func (b *bench) writers(ctx context.Context) (writers []*outage.Writer, stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	stop = func() {
		for _, w := range writers {
			w.Stop()
		}
		cancel()
	}
	ssh, err := b.Lab.SSH("w-1")
	if err != nil {
		return nil, stop, err
	}
	local, err := outage.Tunnel(ctx, ssh, "127.0.0.1:7443")
	if err != nil {
		return nil, stop, err
	}
	outside := func(ctx context.Context) (net.Conn, error) { return b.Lab.Dial(ctx, vip+":6443") }
	for i, dial := range []outage.Dial{local, outside} {
		w, err := outage.Start(b.Kubeconfig(), fmt.Sprintf("way-%d", i), dial, outage.Eager())
		if err != nil {
			return writers, stop, err
		}
		writers = append(writers, w)
	}
	return writers, stop, nil
}

// awaitRecovery waits until the cluster would survive the next loss, and returns the
// machine of etcd's leader. `muster status` would cost the machines more than the answer is
// worth, as it starts a pod on each.
func (b *bench) awaitRecovery(ctx context.Context) (leader string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, recovery, fmt.Errorf("not within %v", recovery))
	defer cancel()
	for {
		if leader, err = b.leader(ctx); err == nil {
			return leader, nil
		}
		if !poll.Sleep(ctx, 5*time.Second) {
			return "", fmt.Errorf("the cluster does not recover: %w", errors.Join(context.Cause(ctx), err))
		}
	}
}

// leader returns the machine of etcd's leader, or an error if not all members and API
// servers work.
func (b *bench) leader(ctx context.Context) (leader string, err error) {
	out, err := b.Muster(ctx, "etcd", "members", "-o", "json")
	if err != nil {
		return "", err
	}
	var list struct{ Members []etcd.Member }
	if err := json.Unmarshal(out, &list); err != nil {
		return "", err
	}
	for _, m := range list.Members {
		if !m.Healthy {
			return "", fmt.Errorf("the member of etcd on %s does not answer", m.Name)
		}
		if err := b.ready(ctx, m); err != nil {
			return "", fmt.Errorf("the API server of %s: %w", m.Name, err)
		}
		if m.Leader {
			leader = m.Name
		}
	}
	if leader == "" {
		return "", errors.New("etcd has no leader")
	}
	return leader, nil
}

// ready returns an error unless the API server beside a member of etcd is ready. The server
// needs no credentials for that, and its identity is of no interest here.
func (b *bench) ready(ctx context.Context, m etcd.Member) error {
	beside, err := url.Parse(m.ClientURLs[0])
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // see above
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return b.Lab.Dial(ctx, net.JoinHostPort(beside.Hostname(), "6443"))
		},
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://kubernetes/readyz", nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}
