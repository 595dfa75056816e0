// SPDX-License-Identifier: Apache-2.0

package access

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// peopleTime is how long a control plane may take to search its audit log, which has some
// hundred megabytes.
const peopleTime = 2 * time.Minute

// loggedUser is the beginning of the user in an entry of the audit log, if it has logged in by a
// certificate (k8s.io/apiserver/pkg/authentication/request/x509, CommonNameUserConversion).
const loggedUser = `"user":\{"username":"[^"]+"[^{}]*"extra":\{"authentication\.kubernetes\.io/credential-id":\["X509SHA256=[0-9a-f]{64}"`

// Login is a certificate with which a person can log in.
type Login struct {
	ID string `json:"id"`
	pki.Login
	Revoked bool `json:"revoked"`
}

func (c *Cluster) logins() query.Logins {
	return query.Logins{Inventory: c.Inventory, ControlPlanes: c.Inventory.ControlPlanes(), Hosts: c.Pool}
}

// revokedPeople returns what the API servers refuse, as far as it concerns people.
func (c *Cluster) revokedPeople(ctx context.Context) (pki.Revoked, error) {
	c.Pool.LinkAll(ctx, c.Inventory.ControlPlanes()) // see query.First
	all, err := query.Revocations(ctx, c.Inventory, c.Inventory.ControlPlanes(), c.Pool)
	if err != nil {
		return pki.Revoked{}, fmt.Errorf("read the list of revoked certificates: %w", err)
	}
	return pki.Refused(all, nil, time.Now()), nil
}

// Logins returns the certificates of people that have not expired, by user and age. The cluster has a record of those that
// muster has issued. Others, such as those of earlier releases, are known only if the audit logs still show their use.
func (c *Cluster) Logins(ctx context.Context) ([]Login, error) {
	revoked, err := c.revokedPeople(ctx)
	if err != nil {
		return nil, err
	}
	ca, noCA := c.Pool.Authority(ctx, pki.Kubernetes)
	recorded, err := c.logins().Certificates(ctx)
	if err := cmp.Or(noCA, err); err != nil {
		return nil, err
	}
	known := map[string]pki.Login{}
	for _, l := range usedLogins(ctx, c.Pool, c.Inventory.ControlPlanes()) {
		known[l.Fingerprint] = l
	}
	for _, cert := range recorded {
		switch l, err := pki.ParseLogin(cert); {
		case err != nil: // a record that an administrator has edited
		case l.Until.After(time.Now()) && pki.SignedBy(cert, ca, ""):
			known[l.Fingerprint] = l
		default:
			delete(known, l.Fingerprint)
		}
	}
	all := []Login{}
	for _, l := range known {
		all = append(all, Login{ID: l.ID(), Login: l, Revoked: revoked.Refuses(l)})
	}
	slices.SortFunc(all, func(a, b Login) int {
		return cmp.Or(cmp.Compare(a.User, b.User), a.Issued.Compare(b.Issued), cmp.Compare(a.ID, b.ID))
	})
	return all, nil
}

// CertificateUsers returns the people who have a certificate that is not revoked; see Logins. Without the API, it
// returns those in the audit logs.
func (c *Cluster) CertificateUsers(ctx context.Context) []string {
	all, err := c.Logins(ctx)
	if err != nil {
		for _, l := range usedLogins(ctx, c.Pool, c.Inventory.ControlPlanes()) {
			all = append(all, Login{Login: l})
		}
	}
	var users []string
	for _, l := range all {
		if !l.Revoked {
			users = append(users, l.User)
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// usedLogins returns the certificates of people in the audit logs of control planes. What cannot be read is left out.
func usedLogins(ctx context.Context, r query.Runner, control []string) []pki.Login {
	ctx, cancel := context.WithTimeout(ctx, peopleTime)
	defer cancel()
	former := strings.TrimSuffix(templates.AuditLogPath, ".log") + "-*.log.gz"
	script := "{ cat " + templates.AuditLogPath + "; gzip -cdq " + former + "; } 2>/dev/null | LC_ALL=C nice grep -aoE '" + loggedUser + "' | LC_ALL=C sort -u"
	found := make([][]pki.Login, len(control))
	var asked sync.WaitGroup
	for i, host := range control {
		asked.Go(func() {
			out, _ := r.Run(ctx, host, "sh", "-c", script)
			found[i] = people(string(out))
		})
	}
	asked.Wait()
	return slices.Concat(found...)
}

// people returns the logins in lines that match loggedUser, without those of programs.
func people(lines string) []pki.Login {
	var all []pki.Login
	for line := range strings.Lines(lines) {
		var logged struct {
			Username string
			Groups   []string
			Extra    map[string][]string
		}
		if json.Unmarshal([]byte(strings.TrimPrefix(strings.TrimSpace(line), `"user":`)+"]}}"), &logged) != nil || !pki.IsPerson(logged.Username) {
			continue
		}
		groups := slices.DeleteFunc(logged.Groups, func(group string) bool { return group == "system:authenticated" })
		for _, id := range logged.Extra["authentication.kubernetes.io/credential-id"] {
			all = append(all, pki.Login{Fingerprint: strings.TrimPrefix(id, "X509SHA256="), User: logged.Username, Groups: groups})
		}
	}
	return all
}
