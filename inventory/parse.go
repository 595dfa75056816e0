// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/yamlerror"
	"github.com/muster-project/muster/internal/text/yamlmerge"
)

// APIVersion is the version of the file's format.
const APIVersion = "muster/v1"

// maxSize bounds the file. A thousand hosts written at length take 300 KiB.
const maxSize = 4 << 20

// Parse reads an inventory, and no file that it refers to. The error is a Faults with all
// faults of the file, unless reading from in fails.
func Parse(in io.Reader) (Inventory, error) { return parse(in, "") }

// ParseIn reads the inventory of a file in dir, and the files that it refers to. Relative
// paths in the result begin at the working directory. The error is that of Parse.
func ParseIn(in io.Reader, dir string) (Inventory, error) {
	inv, err := parse(in, dir)
	return inv.in(dir), err
}

// ParseStored is Parse for the copy in a backup or on a host, which was valid when it was applied. It accepts
// a version of Kubernetes that muster no longer installs, and that version's settings of kubelet and scheduler.
func ParseStored(text []byte) (Inventory, error) {
	_, f, _, err := readIgnoring(text, "", ofVersion.MatchString)
	if err != nil {
		return Inventory{}, err
	}
	return f.inventory(), nil
}

// ParseInstalled is ParseIn and Standalone for a cluster that may have a version of Kubernetes that muster no longer installs.
func ParseInstalled(in io.Reader, dir string) (inv Inventory, standalone []byte, err error) {
	text, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return Inventory{}, nil, fmt.Errorf("read the inventory: %w", err)
	}
	r, f, ignored, err := readIgnoring(text, dir, func(key string) bool { return key == "kubernetes" })
	switch {
	case err != nil:
		return Inventory{}, nil, err
	case len(ignored) > 1, ignored != nil && !kubernetes.Retired(f.inv.Kubernetes):
		return Inventory{}, nil, ignored
	case len(r.files) > 1:
		text = f.inventory().YAML()
	}
	return f.inventory().in(dir), text, nil
}

// readIgnoring is read, and returns the faults apart if all are of keys to ignore.
func readIgnoring(text []byte, dir string, ignore func(key string) bool) (r *reader, f file, ignored Faults, err error) {
	r, f, err = read(bytes.NewReader(text), dir)
	if !errors.As(err, &ignored) || slices.ContainsFunc(ignored, func(f Fault) bool { return !ignore(f.Path) }) {
		return r, f, nil, err
	}
	r, f, err = joined(text, dir)
	fillDefaults(&f, r.disabled)
	return r, f, ignored, err
}

// ofVersion matches the keys whose validity depends on the versions of Kubernetes that muster knows.
var ofVersion = regexp.MustCompile(`^(kubernetes$|(scheduler|((hosts|pools)\[\d+\]\.)?kubelet)\b)`)

func parse(in io.Reader, dir string) (Inventory, error) {
	_, f, err := read(in, dir)
	if err != nil {
		return Inventory{}, err
	}
	return f.inventory(), nil
}

// read returns the content of a file without faults, and where it is.
func read(in io.Reader, dir string) (*reader, file, error) {
	data, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return nil, file{}, fmt.Errorf("read the inventory: %w", err)
	}
	if len(data) > maxSize {
		return nil, file{}, Faults{{Problem: fmt.Sprintf("larger than %d MiB", maxSize>>20), Hint: "is this the right file?"}}
	}
	r, f, err := joined(data, dir)
	if err != nil {
		return nil, file{}, err
	}
	fillDefaults(&f, r.disabled)
	check(r, f)
	if faults := r.result(); len(faults) > 0 {
		return nil, file{}, faults
	}
	return r, f, nil
}

// joined returns what a file and its base files have, without defaults. The reader has the faults that it found.
func joined(data []byte, dir string) (*reader, file, error) {
	decode := typed
	if dir == "" {
		decode = merged
	}
	root, fault := decode(data)
	if fault != nil {
		return nil, file{}, Faults{*fault}
	}
	r := &reader{lines: map[string]int{"": 1}, mappings: make(map[string]map[string]func(value)), dir: dir, files: sources{{first: 1}}}
	root, ok := r.withBases(root, mostLines(data))
	if !ok {
		return nil, file{}, r.result()
	}
	return r, r.file(root), nil
}

// Labels returns the labels of the cluster in a file that may have faults elsewhere. The error is that of a file, or a
// base file, that cannot be read at all.
func Labels(text []byte, dir string) (map[string]string, error) {
	_, f, err := joined(text, dir)
	return f.inv.Labels, err
}

// document returns the root node of data, which must have a single YAML document that is not empty.
func document(data []byte) (root *yaml.Node, fault *Fault) {
	for dec := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var doc yaml.Node
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, &Fault{Line: 1, Problem: "the file is empty", Hint: "it starts with apiVersion: " + APIVersion}
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxFault(data, err)
		case isNull(doc.Content[0]):
		case root != nil:
			return nil, &Fault{Line: doc.Line, Problem: "a second YAML document", Hint: "one file describes one cluster"}
		default:
			root = doc.Content[0]
		}
	}
}

// merged is document with its merge keys resolved.
func merged(data []byte) (*yaml.Node, *Fault) {
	root, fault := document(data)
	if fault != nil {
		return nil, fault
	}
	if err := yamlmerge.Resolve(root); err != nil {
		return nil, syntaxFault(data, err)
	}
	return root, nil
}

// tabbed matches a line with a tab in its indentation, for which yaml.v3 only
// reports that it "cannot start any token".
var tabbed = regexp.MustCompile(`^ *\t`)

// unquoted matches a range of numbers in a value between braces, where a bracket ends a text without quotes.
var unquoted = regexp.MustCompile(`[{,].*:\s*([^\s"'\[{,][^"'{},]*\[[0-9]+-[0-9]+\][^"'{},]*)`)

// syntaxFault takes the line out of yaml.v3's message: its errors have no field
// for it.
func syntaxFault(data []byte, err error) *Fault {
	text := strings.TrimPrefix(yamlerror.Locate(data, err).Error(), "yaml: ")
	fault := &Fault{Problem: "not YAML: " + text}
	if m := regexp.MustCompile(`^line (\d+): (.*)`).FindStringSubmatch(text); m != nil {
		fault.Line, _ = strconv.Atoi(m[1]) // digits by the expression above
		fault.Problem = "not YAML: " + m[2]
	}
	for i, line := range bytes.Split(data, []byte("\n")) {
		if i+1 == fault.Line && tabbed.Match(line) {
			return &Fault{Line: fault.Line, Problem: "not YAML: the line is indented with a tab", Hint: "use spaces"}
		}
		if m := unquoted.FindSubmatch(line); m != nil {
			return &Fault{Line: i + 1, Problem: fmt.Sprintf("not YAML: %s has no quotes, which it needs between braces", m[1]), Hint: fmt.Sprintf("write %q", m[1])}
		}
	}
	return fault
}

// file is the content of the file before defaults are filled in.
type file struct {
	inv      Inventory // without hosts
	ssh      sshText
	vip      []addressText
	pool     []rangeText // of the load balancer
	underlay []rangeText
	hosts    []hostText
	pools    []poolText
	// impliesLocalPath reports whether inv has that add-on only because another one needs a volume.
	impliesLocalPath bool
}

// hostText is a host as written, with its path in the file.
type hostText struct {
	Host
	path      string
	ssh       sshText
	addresses []addressText // as they are written; a valid file has one or two
}

// addressText is an address of a host, with its path in the file.
type addressText struct {
	netip.Addr
	path string
}

func (r *reader) file(root *yaml.Node) file {
	var f file
	r.attached = make(map[string]string)
	r.version = versionOf(root)
	r.mapping(value{"", root}, r.withSettings(&f.inv.Settings, map[string]func(value){
		"apiVersion": r.apiVersion,
		"from":       r.from,
		"cluster":    func(v value) { f.inv.Cluster = r.label(v) },
		"kubernetes": func(v value) { f.inv.Kubernetes = r.kubernetes(v) },
		"labels":     func(v value) { f.inv.Labels = orNil(r.labels(v, nil)) },
		"bundleKeys": func(v value) {
			r.list(v, func(v value) {
				if key := r.hostKey(v); key != "" {
					f.inv.BundleKeys = append(f.inv.BundleKeys, key)
				}
			})
		},
		"shareBundle": r.choice(&f.inv.ShareBundle, "a choice", ShareAuto, ShareAlways, ShareNever),

		"size":    func(v value) { f.inv.Expected = r.number(v) },
		"runtime": r.runtime,
		"shim":    r.choice(&f.inv.Shim, "a shim", MusterShim, Runc),
		"network": func(v value) { f.inv.Network = r.network(v, &f.underlay) },
		"api":     func(v value) { f.inv.API = r.api(v, &f.vip) },
		"proxy":   func(v value) { f.inv.Proxy = r.proxy(v) },
		"etcd":    func(v value) { f.inv.EtcdQuota = r.etcd(v) },
		"backup":  func(v value) { f.inv.Backup = r.backup(v) },
		"standby": func(v value) { f.inv.Standby = r.standby(v) },
		"addons":  func(v value) { f.inv.Addons = r.addons(v) },
		"ssh":     func(v value) { f.ssh = r.ssh(v, defaultsOnly) },
		"hosts":   func(v value) { r.list(v, func(v value) { f.hosts = append(f.hosts, r.host(v)) }) },
		"pools":   func(v value) { r.list(v, func(v value) { f.pools = append(f.pools, r.pool(v)) }) },

		"loadBalancer":       func(v value) { f.inv.LoadBalancer = r.loadBalancer(v, &f.pool) },
		"certificates":       func(v value) { f.inv.Certificates = r.certificates(v) },
		"podSecurity":        func(v value) { f.inv.PodSecurity = r.podSecurity(v) },
		"registries":         func(v value) { f.inv.Registries = r.registries(v) },
		"podEvictionTimeout": func(v value) { f.inv.PodEvictionTimeout = r.seconds(v) },
	}))
	return f
}

// versionOf returns the version of Kubernetes, on which the type of other values depends.
func versionOf(root *yaml.Node) string {
	var f struct{ Kubernetes string }
	_ = root.Decode(&f) // faults are reported when the file is read
	return f.Kubernetes
}

// from reads the name of the base file, which withBases has joined with this one.
func (r *reader) from(v value) {
	if r.text(v) != "" && r.dir == "" {
		r.fault(v.path, "`muster inventory show` prints both in one", "an inventory that is not read from a file cannot have a base file")
	}
}

func (r *reader) apiVersion(v value) {
	if s := r.text(v); s != "" && s != APIVersion {
		r.fault(v.path, "write apiVersion: "+APIVersion, "%q is not a version this program reads", s)
	}
}

func (r *reader) network(v value, underlay *[]rangeText) Network {
	var n Network
	r.mapping(v, map[string]func(value){
		"pods":     func(v value) { r.list(v, func(v value) { n.Pods = r.prefix(v, n.Pods) }) },
		"services": func(v value) { r.list(v, func(v value) { n.Services = r.prefix(v, n.Services) }) },
		"nodeMask": func(v value) { n.NodeMask = r.nodeMask(v) },
		"domain":   func(v value) { n.Domain = r.dnsName(v) },
		"cni":      func(v value) { n.CNI = r.cni(v) },
		"underlay": func(v value) { n.Underlay = r.underlay(v, underlay) },

		"manifests": func(v value) {
			r.list(v, func(v value) {
				if f := r.textFile(v, manifest); f.Path != "" {
					n.Manifests = append(n.Manifests, f)
				}
			})
		},
		"backend":       r.choice(&n.Backend, "a backend of flannel", VXLAN, HostGateway, WireGuard),
		"encapsulation": func(v value) { n.Encapsulation = r.encapsulation(v) },
		"proxy":         r.choice(&n.Proxy, "a service proxy", MusterProxy, KubeProxy, NoProxy),
		"kubeProxyMode": r.choice(&n.KubeProxyMode, "a mode of kube-proxy", KubeProxyModes()...),
		"openFirewall": func(v value) {
			if open, ok := r.boolean(v); ok {
				n.OpenFirewall = &open
			}
		},
	})
	return n
}

func (r *reader) api(v value, vip *[]addressText) API {
	var a API
	r.mapping(v, map[string]func(value){
		"endpoint":    func(v value) { a.Endpoint = r.endpoint(v) },
		"vip":         func(v value) { *vip = r.vip(v) },
		"externalIPs": func(v value) { a.ExternalIPs, _ = r.boolean(v) },
		"oidc":        func(v value) { a.OIDC = r.oidc(v) },
		"audit":       func(v value) { a.Audit = r.audit(v) },
		"events":      r.choice(&a.Events, "a place for Events", SharedEvents, SeparateEvents),
		"names":       func(v value) { a.Names = r.namesOrAddresses(v) },

		"serviceAccountIssuers": func(v value) { a.ServiceAccountIssuers = r.tokenIssuers(v) },
	})
	for _, address := range *vip {
		a.VIP = append(a.VIP, address.Addr)
	}
	return a
}

func (r *reader) certificates(v value) Certificates {
	var c Certificates
	r.mapping(v, map[string]func(value){
		"validity": func(v value) { c.Validity = r.validity(v) },
		"ca":       func(v value) { c.CA = r.ca(v) },
	})
	return c
}

// nodeKeys returns the keys that hosts and pools share.
func (r *reader) nodeKeys(h *Host) map[string]func(value) {
	return r.withSetup(&h.Setup, map[string]func(value){
		"region":  func(v value) { h.Region = r.labelValue(v) },
		"zone":    func(v value) { h.Zone = r.labelValue(v) },
		"rack":    func(v value) { h.Rack = r.labelValue(v) },
		"labels":  func(v value) { h.Labels = r.labels(v, reservedLabels) },
		"taints":  func(v value) { r.list(v, func(v value) { h.Taints = r.taint(v, h.Taints) }) },
		"sysctl":  func(v value) { h.Sysctl = r.sysctl(v) },
		"kubelet": func(v value) { h.Kubelet = r.kubelet(v) },
	})
}

func (r *reader) host(v value) hostText {
	h := hostText{path: v.path}
	keys := r.nodeKeys(&h.Host)
	maps.Copy(keys, map[string]func(value){
		"name":    func(v value) { h.Name = r.nodeName(v) },
		"address": func(v value) { h.addresses = r.hostAddresses(v) },
		"roles":   func(v value) { r.list(v, func(v value) { h.Roles = r.role(v, h.Roles) }) },
		"names":   func(v value) { h.Names = r.namesOrAddresses(v) },
		"ssh":     func(v value) { h.ssh = r.ssh(v, oneHost) },
	})
	r.mapping(v, keys)
	if len(h.addresses) > 0 {
		h.Address = h.addresses[0].Addr
	}
	if len(h.addresses) > 1 {
		h.Second = h.addresses[1].Addr
	}
	return h
}
