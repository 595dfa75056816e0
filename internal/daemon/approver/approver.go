// SPDX-License-Identifier: Apache-2.0

// Package approver approves the serving certificates that kubelets request.
//
// Kubernetes does not approve CSRs of the signer kubernetes.io/kubelet-serving,
// because it cannot know which names a host may claim. muster does: it wrote each
// host's name, other names and addresses into the ConfigMap kube-system/muster-hosts when the
// host joined. A request is approved if a node requests a certificate for itself,
// for exactly those names, and for serving only. One for the addresses of another machine is
// denied, and any other is left pending for an administrator.
package approver

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
)

// Signer is the signer of the requests that are checked.
const Signer = "kubernetes.io/kubelet-serving"

// HostsPath is where the ConfigMap with each host's address is.
const HostsPath = kube.SystemConfigMaps + "/" + kube.HostsConfigMap

// Approver approves valid requests.
type Approver struct {
	API  kube.StreamAPI
	As   kube.Credentials
	Logf func(format string, args ...any)
	// Retry is the delay before the next attempt after an error, and while a
	// request is left pending.
	Retry time.Duration
}

// csr has the checked fields of a CertificateSigningRequest, and the whole object.
type csr struct {
	object   json.RawMessage
	Metadata kube.Meta
	Spec     struct {
		SignerName, Username string
		Groups               []string
		Usages               []string
		Request              []byte
	}
	Status struct {
		Certificate []byte
		Conditions  []json.RawMessage
	}
}

// UnmarshalJSON keeps the whole object, which the approval sends back.
func (c *csr) UnmarshalJSON(data []byte) error {
	type fields csr // without this method
	if err := json.Unmarshal(data, (*fields)(c)); err != nil {
		return err
	}
	c.object = slices.Clone(data)
	return nil
}

// Run watches requests and approves the valid ones until ctx ends.
func (a *Approver) Run(ctx context.Context) error {
	r := refusals{logf: a.Logf, logged: map[string]string{}}
	for {
		err := a.round(ctx, &r)
		if err != nil && !errors.Is(err, errRefused) && ctx.Err() == nil {
			a.Logf("%v; trying again in %s", err, a.Retry)
		}
		if !poll.Sleep(ctx, a.Retry) {
			return nil
		}
	}
}

// errRefused means that a request was left pending.
var errRefused = errors.New("left pending")

// refusals logs once why a request is left pending: it exists for a day, and is
// checked again and again.
type refusals struct {
	logf   func(format string, args ...any)
	logged map[string]string // reason by name of the request
}

func (r *refusals) log(c csr, reason error) {
	if r.logged[c.Metadata.Name] == reason.Error() {
		return
	}
	r.logf("request %s of %s is left pending: %v", c.Metadata.Name, c.Spec.Username, reason)
	r.logged[c.Metadata.Name] = reason.Error()
}

// keep forgets requests that are not in the list.
func (r *refusals) keep(list []csr) {
	maps.DeleteFunc(r.logged, func(name, _ string) bool {
		return !slices.ContainsFunc(list, func(c csr) bool { return c.Metadata.Name == name })
	})
}

// round checks the pending requests, and then watches for new ones.
func (a *Approver) round(ctx context.Context, r *refusals) error {
	path := kube.Where(kube.SigningRequests, "spec.signerName="+Signer)
	all, version, err := kube.Snapshot[csr](kube.Reader(ctx, a.API, a.As), path)
	if err != nil {
		return fmt.Errorf("list requests: %w", err)
	}
	r.keep(all)
	// Read once for all: a node may create very many requests that are refused.
	hosts := sync.OnceValues(func() (map[string]string, error) { return a.hosts(ctx) })
	var errs []error
	refused := false
	for _, c := range all {
		err := a.judge(ctx, c, r, hosts)
		if errors.Is(err, errRefused) {
			refused = true
			continue
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if refused {
		return errRefused
	}
	_, err = kube.Watch(ctx, a.API, a.As, path, version, 5*time.Minute, func(event string, c csr) error {
		if event != "ADDED" {
			return nil
		}
		return a.judge(ctx, c, r, func() (map[string]string, error) { return a.hosts(ctx) })
	})
	if err != nil {
		return fmt.Errorf("watch requests: %w", err)
	}
	return nil
}

// judge approves a pending request if it is valid. An error means that the request
// must be checked again: it is invalid now, or could not be checked.
func (a *Approver) judge(ctx context.Context, c csr, r *refusals, known func() (map[string]string, error)) error {
	if c.Spec.SignerName != Signer || len(c.Status.Certificate) > 0 || len(c.Status.Conditions) > 0 {
		return nil
	}
	hosts, err := known()
	if err != nil {
		return fmt.Errorf("read the hosts' addresses: %w", err)
	}
	verdict, message := "Approved", "the node requests its own names, as listed in the inventory"
	switch err := Check(c.Spec.Username, c.Spec.Groups, c.Spec.Usages, c.Spec.Request, hosts); {
	case errors.Is(err, errOtherMachine):
		verdict, message = "Denied", err.Error()
	case err != nil:
		r.log(c, err)
		return errRefused
	}
	err = a.decide(ctx, c, verdict, message)
	if kube.IsConflict(err) {
		return errRefused // another approver or an administrator has changed it first
	}
	if err != nil {
		return fmt.Errorf("answer %s of %s: %w", c.Metadata.Name, c.Spec.Username, err)
	}
	a.Logf("%s %s of %s: %s", strings.ToLower(verdict), c.Metadata.Name, c.Spec.Username, message)
	return nil
}

func (a *Approver) hosts(ctx context.Context) (map[string]string, error) {
	body, err := a.API.Call(ctx, a.As, kube.Call{Method: http.MethodGet, Path: HostsPath})
	if err != nil {
		return nil, err
	}
	var config struct{ Data map[string]string }
	err = json.Unmarshal(body, &config)
	return config.Data, err
}

// decide adds the condition Approved or Denied through the approval sub-resource. It
// sends the object that was judged, with its uid and resourceVersion: the API
// server returns a conflict if another object has the name by now, or if this one
// was changed (k8s.io/apiserver/pkg/registry/generic/registry, Update).
func (a *Approver) decide(ctx context.Context, c csr, verdict, message string) error {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(c.object, &object); err != nil {
		return err
	}
	if err := identified(object["metadata"]); err != nil {
		return err
	}
	// Objects in a list have no type of their own.
	object["apiVersion"], object["kind"] = json.RawMessage(`"certificates.k8s.io/v1"`), json.RawMessage(`"CertificateSigningRequest"`)
	var err error
	object["status"], err = json.Marshal(map[string][]map[string]string{"conditions": {{
		"type": verdict, "status": "True", "reason": "Muster" + verdict, "message": message,
	}}})
	if err != nil {
		return err
	}
	update, err := json.Marshal(object)
	if err != nil {
		return err
	}
	_, err = a.API.Call(ctx, a.As, kube.Call{
		Method: http.MethodPut, Path: kube.SigningRequests + "/" + c.Metadata.Name + "/approval", ContentType: "application/json", Body: update,
	})
	return err
}

// identified returns an error if an object lacks its uid or resourceVersion: the
// API server would then update whatever object has the name.
func identified(metadata []byte) error {
	var m struct{ UID, ResourceVersion string }
	if err := json.Unmarshal(metadata, &m); err != nil {
		return err
	}
	if m.UID == "" || m.ResourceVersion == "" {
		return errors.New("the request has no uid or no resourceVersion")
	}
	return nil
}

// errOtherMachine means that a request has addresses, and none of the node's. A kubelet takes those of
// its first request from the Node, which has the former machine's after a restore. It waits 15 minutes for
// an answer (client-go's certificate manager), and requests its own addresses at once after a denial.
var errOtherMachine = errors.New("it is for another machine")

// servingUsages are those that a kubelet requests (client-go's certificate
// manager: key encipherment only for RSA keys).
var servingUsages = []string{"digital signature", "key encipherment", "server auth"}

// Check returns an error if a request must not be approved. hosts maps the names
// of nodes to their addresses and other names, separated by commas.
func Check(user string, groups, usages []string, request []byte, hosts map[string]string) error {
	node, ok := strings.CutPrefix(user, "system:node:")
	if !ok || !slices.Contains(groups, "system:nodes") {
		return errors.New("only nodes may request it")
	}
	addresses, ok := hosts[node]
	if !ok {
		return fmt.Errorf("muster has not joined a node %s", node)
	}
	for _, u := range usages {
		if !slices.Contains(servingUsages, u) {
			return fmt.Errorf("usage %q is not for serving", u)
		}
	}
	block, _ := pem.Decode(request)
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return errors.New("it is not a PEM certificate request")
	}
	parsed, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return err
	}
	if err := parsed.CheckSignature(); err != nil {
		return err
	}
	return checkNames(parsed, user, node, strings.Split(addresses, ","))
}

func checkNames(r *x509.CertificateRequest, user, node string, addresses []string) error {
	if r.Subject.CommonName != user || !slices.Equal(r.Subject.Organization, []string{"system:nodes"}) {
		return fmt.Errorf("subject %s is not the node's", r.Subject)
	}
	if len(r.EmailAddresses)+len(r.URIs) > 0 {
		return errors.New("e-mail addresses and URIs are not names of a node")
	}
	if len(r.DNSNames)+len(r.IPAddresses) == 0 {
		return errors.New("it names no host")
	}
	for _, name := range r.DNSNames {
		if name != node && !slices.Contains(addresses, name) {
			return fmt.Errorf("DNS name %s is not the node's", name)
		}
	}
	own := func(ip net.IP) bool { return slices.Contains(addresses, ip.String()) }
	for _, ip := range r.IPAddresses {
		if own(ip) {
			continue
		}
		err := fmt.Errorf("address %s is not the node's (%s)", ip, strings.Join(addresses, ", "))
		if !slices.ContainsFunc(r.IPAddresses, own) {
			err = fmt.Errorf("%w: %w", errOtherMachine, err)
		}
		return err
	}
	return nil
}
