// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/muster-project/muster/internal/backups/namespace"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// Kubectl runs kubectl on a control plane.
type Kubectl struct {
	Inventory inventory.Inventory
	link      *ssh.Conn
	host      string
}

// Kubectl returns that of the first control plane that can be reached.
func (c *Cluster) Kubectl(ctx context.Context) (k Kubectl, err error) {
	for _, host := range c.Inventory.ControlPlanes() {
		link, failed := c.Pool.Link(ctx, host)
		if failed == nil {
			return Kubectl{c.Inventory, link, host}, query.CheckMark(ctx, c.hosts(), c.Inventory, host)
		}
		err = errors.Join(err, &hostconn.HostError{Host: host, Err: failed})
	}
	return k, err
}

// stream runs a command with an input and an output of any size.
func (k Kubectl) stream(ctx context.Context, cmd remote.Cmd, input []byte) ([]byte, error) {
	session, err := k.link.Start(ctx, cmd)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	go func() {
		_, _ = session.Write(input) // Wait reports a program that has ended
		_ = session.CloseWrite()
	}()
	out, err := io.ReadAll(session)
	return out, cmp.Or(session.Wait(), err)
}

// Run passes some objects to a command of kubectl, and returns those that it prints, by their String.
func (k Kubectl) Run(ctx context.Context, objects []namespace.Object, args ...string) (map[string]namespace.Object, error) {
	type list struct {
		kube.Type
		Items []namespace.Object `json:"items"`
	}
	printed := map[string]namespace.Object{}
	if len(objects) == 0 {
		return printed, nil
	}
	input, err := json.Marshal(list{kube.Type{APIVersion: "v1", Kind: "List"}, objects})
	if err != nil {
		return nil, err
	}
	out, err := k.stream(ctx, remote.Cmd{Name: "kubectl " + args[0], Argv: query.KubectlCommand(k.Inventory, append(args, "--filename=-", "--output=json")...)}, input)
	// It prints a list, or one object after another.
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && decoder.More(); {
		var text json.RawMessage
		var one namespace.Object
		var several list
		if err = decoder.Decode(&text); err == nil {
			err = errors.Join(json.Unmarshal(text, &one), json.Unmarshal(text, &several))
		}
		for _, o := range append(several.Items, one) {
			printed[o.String()] = o
		}
	}
	return printed, err
}

// Release makes a released PersistentVolume available to a new claim with the name of its last one.
func (k Kubectl) Release(ctx context.Context, volume string) error {
	argv := query.KubectlCommand(k.Inventory, "patch", "pv", volume, "--patch", `{"spec": {"claimRef": {"uid": null, "resourceVersion": null}}}`)
	_, err := k.link.Run(ctx, remote.Cmd{Name: "kubectl patch pv " + volume, Argv: argv})
	return err
}

// Decode returns stored objects in JSON. It uploads muster-storage for that time, as only clusters with local-path have it.
func (k Kubectl) Decode(ctx context.Context, b *bundle.Bundle, values [][]byte) ([]byte, error) {
	machine, err := k.link.Run(ctx, remote.Cmd{Argv: []string{"uname", "-m"}})
	if err != nil {
		return nil, err
	}
	a, err := b.Lookup(bundle.NameFor("muster-storage", map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[strings.TrimSpace(string(machine.Stdout))]))
	if err != nil {
		return nil, err
	}
	content, err := b.OpenFile(a.Files[0])
	if err != nil {
		return nil, err
	}
	defer content.Close()
	const program = templates.BinDir + "/.muster-storage"
	input, err := json.Marshal(values)
	if err = cmp.Or(err, k.link.Upload(ctx, program, 0o700, content, a.Files[0].Size, a.Files[0].SHA256)); err != nil {
		return nil, &hostconn.HostError{Host: k.host, Err: err}
	}
	return k.stream(ctx, remote.Cmd{Name: "muster-storage decode", Argv: []string{"sh", "-c", `trap 'rm -f "$0"' EXIT; "$0" decode`, program}}, input)
}
