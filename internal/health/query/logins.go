// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// The cluster has a ConfigMap for each certificate of a person, so that their number has no limit, and two
// operators never write the same object.
const (
	loginLabel  = "muster/login"
	issuedLabel = "muster/issued" // in seconds since 1970
	loginPrefix = "muster-login-"
)

// certificateKey is the entry of a record.
const certificateKey = "certificate"

// Linker is a Runner that can pass input to a command; *hostconn.Pool is one.
type Linker interface {
	Runner
	Link(ctx context.Context, host string) (*ssh.Conn, error)
}

// Logins has the records of the certificates that muster has issued to people.
type Logins struct {
	Inventory     inventory.Inventory
	ControlPlanes []string
	Hosts         Linker
}

func (l Logins) list(ctx context.Context, path string) ([]kube.ConfigMap, error) {
	return kube.List[kube.ConfigMap](FromAny(ctx, l.Inventory, l.ControlPlanes, l.Hosts), path)
}

func labeled(selector string) string {
	return kube.SystemConfigMaps + "?labelSelector=" + url.QueryEscape(selector)
}

// Certificates returns those of all records, in PEM.
func (l Logins) Certificates(ctx context.Context) ([][]byte, error) {
	records, err := l.list(ctx, labeled(loginLabel+"=true"))
	if err != nil {
		return nil, fmt.Errorf("list the logins: %w", err)
	}
	var all [][]byte
	for _, r := range records {
		all = append(all, []byte(r.Data[certificateKey]))
	}
	return all, nil
}

// Add records a certificate, unless the cluster has it.
func (l Logins) Add(ctx context.Context, certPEM []byte) error {
	login, err := pki.ParseLogin(certPEM)
	if err != nil {
		return err
	}
	r := kube.ConfigMap{Data: map[string]string{certificateKey: string(certPEM)}}
	r.Metadata.Name = loginPrefix + login.ID()
	r.Metadata.Labels = map[string]string{loginLabel: "true", issuedLabel: strconv.FormatInt(login.Issued.Unix(), 10)}
	found, err := l.list(ctx, kube.Where(kube.SystemConfigMaps, "metadata.name="+r.Metadata.Name))
	if err != nil || slices.ContainsFunc(found, func(have kube.ConfigMap) bool { return have.Metadata.Name == r.Metadata.Name }) {
		return err
	}
	if err := l.kubectl(ctx, r.JSON(), "create", "--filename=-", "--raw", kube.SystemConfigMaps); err != nil {
		return err
	}
	_ = l.prune(ctx, login) // the next login tries again
	return nil
}

// prune deletes the records that are so much older than a login that their certificates have expired.
func (l Logins) prune(ctx context.Context, newest pki.Login) error {
	limit := newest.Issued.Add(-pki.LeafValidity)
	records, err := l.list(ctx, labeled(fmt.Sprintf("%s<%d", issuedLabel, limit.Unix())))
	var names []string
	for _, r := range records {
		if login, err := pki.ParseLogin([]byte(r.Data[certificateKey])); err == nil && login.Until.Before(newest.Issued) {
			names = append(names, loginPrefix+login.ID())
		}
	}
	if len(names) == 0 {
		return err
	}
	const most = 100 // in one call, which a person waits for
	return l.kubectl(ctx, nil, append([]string{"delete", "configmap", "--namespace=" + kube.System, "--ignore-not-found", "--wait=false"}, names[:min(len(names), most)]...)...)
}

func (l Logins) kubectl(ctx context.Context, input []byte, args ...string) error {
	argv := KubectlCommand(l.Inventory, append([]string{"--request-timeout=30s"}, args...)...)
	_, err := First(ctx, l.ControlPlanes, func(ctx context.Context, name string) (remote.Result, error) {
		link, err := l.Hosts.Link(ctx, name)
		if err != nil {
			return remote.Result{}, err
		}
		return link.Run(ctx, remote.Cmd{Argv: argv, Name: "kubectl " + args[0], Stdin: input})
	})
	return err
}
