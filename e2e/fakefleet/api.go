// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// apiReady reports whether the machine's API server answers /readyz.
func (m *Machine) apiReady() bool { return m.active(templates.APIServerService) && m.reachesEtcd() }

// anyServer returns the control plane to which the machine's balancer connects, or nil.
func (m *Machine) anyServer() *Machine {
	if !m.active(templates.BalancerService) {
		return nil
	}
	return m.fleet.serving(templates.APIServerService)
}

// serving returns a control plane on which a service works, or nil.
func (f *Fleet) serving(unit string) *Machine {
	for _, m := range f.controlPlanes() {
		if m.active(unit) && m.apiReady() {
			return m
		}
	}
	return nil
}

// Call sends a request to an API server; see kube.API.
func (p *process) Call(ctx context.Context, as kube.Credentials, c kube.Call) (body []byte, err error) {
	if !p.exists(as.Cert) || !p.exists(as.CA) {
		return nil, fmt.Errorf("open %s: no such file", as.Cert)
	}
	call := func() error {
		server := p.Machine
		if as.Server != phases.OwnServer() {
			server = p.anyServer()
		}
		if server == nil || !server.active(templates.APIServerService) {
			return refused(as.Server)
		}
		writes := p.fleet.api.Writes
		body, err = server.answer(ctx, c)
		p.fleet.counts.APIWrites += p.fleet.api.Writes - writes
		p.fleet.counts.APIBytes += int64(min(p.fleet.api.Writes-writes, 1) * len(c.Body))
		return err
	}
	if c.Method == http.MethodGet || strings.Contains(c.Path, "dryRun") {
		err = p.locked(call)
	} else {
		err = p.change(ctx, c.Method+" "+c.Path, call)
	}
	return body, err
}

var emulated = regexp.MustCompile(`--emulated-version=1\.(\d+)`)

// answer is the machine's API server.
func (m *Machine) answer(ctx context.Context, c kube.Call) ([]byte, error) {
	u := m.units[templates.APIServerService]
	switch {
	case c.Path == "/version":
		version := map[string]string{"gitVersion": "v" + u.version}
		if found := emulated.FindStringSubmatch(u.file); found != nil {
			version["emulationMajor"], version["emulationMinor"] = "1", found[1]
		}
		return json.Marshal(version)
	case c.Path == "/metrics":
		return fmt.Appendf(nil, "apiserver_encryption_config_controller_last_config_info{hash=%q} 1\n", encryption.Hash([]byte(m.read(encryption.Path)))), nil
	case !m.reachesEtcd():
		return nil, &kube.StatusError{Code: http.StatusInternalServerError, Message: "etcdserver: no leader"}
	case strings.HasPrefix(c.Path, kube.In(kube.Leases, "kube-node-lease")+"/"): // in the model, the Node shows a silent kubelet at once
		return []byte(`{"spec": {"renewTime": "2200-01-01T00:00:00Z"}}`), nil
	case strings.HasPrefix(c.Path, "/readyz"):
		return []byte("ok"), nil
	}
	if node, is := strings.CutSuffix(c.Path, "/proxy/healthz/ping"); is {
		return m.fleet.byNode[path.Base(node)].ping()
	}
	api := m.fleet.api
	at, query, _ := strings.Cut(c.Path, "?")
	values, _ := url.ParseQuery(query)
	if name, selects := strings.CutPrefix(values.Get("fieldSelector"), "metadata.name="); selects {
		one, _ := api.Call(ctx, kube.Credentials{}, kube.Call{Method: http.MethodGet, Path: at + "/" + name}) // or none
		return fmt.Appendf(nil, `{"items":[%s]}`, one), nil
	}
	more := m.fleet.More[at]
	if more != nil && values.Has("continue") {
		return more(c.Path)
	}
	body, err := api.Call(ctx, kube.Credentials{}, c)
	if err == nil && more != nil && !strings.Contains(query, "spec.nodeName") {
		return append(body[:len(body)-1], `,"metadata":{"continue":"0"}}`...), nil
	}
	if err == nil && c.Method == http.MethodGet && slices.Contains([]string{"deployments", "daemonsets"}, path.Base(path.Dir(at))) {
		return available(body)
	}
	if node := m.fleet.byNode[path.Base(at)]; node != nil && c.Method == http.MethodDelete {
		node.reported = ""
	}
	return body, err
}

// ping is the machine's kubelet, as the API server passes its answer on. m may be nil.
func (m *Machine) ping() ([]byte, error) {
	if m == nil || !m.active(templates.KubeletService) {
		return nil, &kube.StatusError{Code: http.StatusServiceUnavailable, Message: "error trying to reach service: connection refused"}
	}
	return []byte("ok"), nil
}

// available adds the status of a workload whose pods run.
func available(workload []byte) ([]byte, error) {
	var fields map[string]any
	if err := json.Unmarshal(workload, &fields); err != nil {
		return nil, err
	}
	fields["status"] = map[string]any{
		"availableReplicas": 2, "conditions": []any{map[string]any{"type": "Available", "status": "True"}},
		"desiredNumberScheduled": 2, "updatedNumberScheduled": 2, "numberAvailable": 2,
	}
	return json.Marshal(fields)
}

// nodeReady reports whether the machine can run pods.
func (m *Machine) nodeReady() bool {
	return m.active(templates.KubeletService) && m.active(templates.ContainerdService) && m.active(templates.FlanneldService)
}

// report does what the kubelet and the controllers do for a node. Unlike they, it notices at once that a
// kubelet has ended.
func (m *Machine) report() {
	m.followMark()
	f, at := m.fleet, "/api/v1/nodes/"+m.node
	controllers := f.serving(templates.ControllerManagerService)
	reports := m.active(templates.KubeletService) && m.anyServer() != nil
	if controllers == nil || !reports && f.api.Object(at) == nil {
		return
	}
	status := `"conditions":[{"type":"Ready","status":"Unknown"}]`
	if reports {
		status = fmt.Sprintf(`"conditions":[{"type":"Ready","status":%q}],"nodeInfo":{"kubeletVersion":"v%s","bootID":%q}`,
			map[bool]string{true: "True", false: "False"}[m.nodeReady()], m.units[templates.KubeletService].version, m.bootID())
	}
	if status != m.reported {
		if f.api.Object(at) == nil {
			f.api.Add(at, fmt.Sprintf("{apiVersion: v1, kind: Node, spec: {podCIDR: 10.%d.%d.0/24%s}}", 128+m.index/256, m.index%256, m.startupTaint()))
		}
		patch := kube.Call{Method: http.MethodPatch, Path: at, ContentType: "application/merge-patch+json", Body: []byte(`{"status":{` + status + `}}`)}
		if _, err := f.api.Call(context.Background(), kube.Credentials{}, patch); err != nil {
			f.violate("report the node %s: %v", m.Name, err)
		}
		m.reported = status
	}
	if u := m.units[templates.KubeletService]; reports && !u.certified && f.serving(templates.ApproverService) != nil {
		u.certified = m.exists(step.KubeletServingCert) || m.issueServing(controllers) == nil // or at the next report
	}
}

// issueServing gives the kubelet its serving certificate.
func (m *Machine) issueServing(by *Machine) error {
	r := pki.Request{Name: "serving", CA: pki.KubeletServing, CommonName: "system:node:" + m.node, Usages: []pki.Usage{pki.ServerAuth}, Validity: pki.LeafValidity}
	key, err := pki.NewKey()
	if err != nil {
		return err
	}
	csr, errCSR := pki.CSR(key, r)
	private, errKey := pki.EncodeKey(key)
	cert, err := pki.Sign([]byte(by.read(phases.PKI(r.CA.CertFile()))), []byte(by.read(phases.PKI(r.CA.KeyFile()))), csr, r, by.now())
	if err := errors.Join(errCSR, errKey, err); err != nil {
		return err
	}
	return m.files().WriteFile(step.KubeletServingCert, 0o600, "", strings.NewReader(string(cert)+string(private)))
}

// AddObject stores an object of a user, in YAML, at a path of the API.
func (f *Fleet) AddObject(path, object string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.api.Add(path, object)
}
