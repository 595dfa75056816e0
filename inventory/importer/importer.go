// SPDX-License-Identifier: Apache-2.0

// Package importer reads the files of other installers, of Terraform and of Vagrant, as drafts of an inventory. What an inventory
// cannot have is listed in the draft by its name.
package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/inventory/draft"
	"github.com/muster-project/muster/kubernetes"
)

// Formats describes the files that Read accepts.
const Formats = "an inventory of kubespray, a file of k0sctl, a configuration of kubeadm or its ConfigMap, " +
	"the output of `kubectl get nodes -o yaml`, that of `terraform output -json`, or that of `vagrant ssh-config`"

// maxSize bounds a file.
const maxSize = 16 << 20

// reading is a draft in the making.
type reading struct {
	*draft.Draft
	etcd []string // names of the hosts with etcd; if it is empty, they are the control planes
}

// Read returns the draft of an inventory with all that the files have. A directory stands for an inventory of kubespray.
func Read(paths ...string) (*draft.Draft, error) { return ReadWithInput(nil, paths...) }

// ReadWithInput is Read in which the path "-" stands for in, unless that is nil.
func ReadWithInput(in io.Reader, paths ...string) (*draft.Draft, error) {
	r := &reading{Draft: new(draft.Draft)}
	for _, path := range paths {
		var err error
		if path == "-" && in != nil {
			path, err = "the standard input", r.stream(in, "")
		} else {
			err = r.file(path)
		}
		if err != nil {
			return nil, fmt.Errorf("import %s: %w", path, err)
		}
	}
	r.complete()
	return r.Draft, nil
}

func (r *reading) file(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		if path = ansibleInventory(path); path == "" {
			return errors.New("the directory has no hosts.yaml or inventory.ini: name the file of the inventory")
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return r.stream(f, path)
}

func (r *reading) stream(in io.Reader, path string) error {
	text, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return err
	}
	if len(text) > maxSize {
		return fmt.Errorf("larger than %d MiB: is this the right file?", maxSize>>20)
	}
	return r.content(text, path)
}

// errFormat is returned for a text in another format.
var errFormat = errors.New("its format is not known: muster reads " + Formats)

// content reads a text in one of the formats. path is empty if it is a value in another file.
func (r *reading) content(data []byte, path string) error {
	if outputs, ok := terraformOutputs(data); ok {
		r.terraform(outputs)
		return nil
	}
	docs, err := documents(data)
	if err == nil && len(docs) > 0 && text(docs[0]["apiVersion"]) != "" {
		for _, doc := range docs {
			if err := r.object(doc); err != nil {
				return err
			}
		}
		return nil
	}
	// PowerShell writes UTF-16.
	if plain, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(data)); err == nil {
		if at := vagrantStart.FindStringIndex(plain); at != nil {
			return r.vagrant(plain, at[0])
		}
	}
	if a, ok := parseAnsible(data, docs); ok {
		r.kubespray(a, path)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w (as YAML: %w)", errFormat, err)
	}
	return errFormat
}

// object reads an object with an apiVersion.
func (r *reading) object(doc tree) error {
	version, kind := doc.text("apiVersion"), doc.text("kind")
	group, _, _ := strings.Cut(version, "/")
	switch {
	case group == "k0sctl.k0sproject.io":
		r.k0sctl(doc)
	case group == "k0s.k0sproject.io":
		r.k0s(doc, "")
	case group == "kubeadm.k8s.io", group == "kubelet.config.k8s.io", group == "kubeproxy.config.k8s.io":
		r.kubeadm(doc, kind)
	case version == "v1" && kind == "ConfigMap":
		return r.configMap(doc)
	case version == "v1" && (kind == "Node" || kind == "List" || kind == "NodeList"):
		r.nodes(doc, kind)
	default:
		return fmt.Errorf("%w; this is %s", errFormat, strings.TrimSpace(kind+" "+version))
	}
	return nil
}

// documents decodes the mappings of a YAML file, which can be JSON.
func documents(text []byte) ([]tree, error) {
	var all []tree
	dec := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var doc map[string]any
		if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		if doc, ok := withTextKeys(doc).(map[string]any); ok && doc != nil {
			all = append(all, doc)
		}
	}
}

// withTextKeys returns a value in which all keys of mappings are texts, as those of JSON are.
func withTextKeys(v any) any {
	switch v := v.(type) {
	case map[any]any:
		all := make(map[string]any, len(v))
		for key, below := range v {
			all[fmt.Sprint(key)] = withTextKeys(below)
		}
		return all
	case map[string]any:
		for key, below := range v {
			v[key] = withTextKeys(below)
		}
	case []any:
		for i, below := range v {
			v[i] = withTextKeys(below)
		}
	}
	return v
}

// terraformOutputs decodes the output of `terraform output -json`.
func terraformOutputs(text []byte) (map[string]any, bool) {
	var all map[string]struct {
		Type  json.RawMessage `json:"type"`
		Value any             `json:"value"`
	}
	if json.Unmarshal(text, &all) != nil || len(all) == 0 {
		return nil, false
	}
	values := make(map[string]any)
	for name, o := range all {
		if o.Type == nil {
			return nil, false
		}
		values[name] = o.Value
	}
	return values, true
}

// version sets the version of Kubernetes.
func (r *reading) version(from, v string) {
	v, _, _ = strings.Cut(strings.TrimPrefix(v, "v"), "+")
	if v == "" || r.Get("kubernetes") != nil {
		return
	}
	near := v
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(v) || !kubernetes.Supported(v) {
		near = kubernetes.Nearest(v).Version
		r.Leave(from+": "+v, "the nearest version that muster installs is "+near)
	}
	r.Set(near, "kubernetes")
}

// notName matches what a name cannot have.
var notName = regexp.MustCompile(`[^a-z0-9-]+`)

// cluster sets the name of the cluster.
func (r *reading) cluster(name string) {
	name = strings.Trim(notName.ReplaceAllString(strings.ToLower(name), "-"), "-")
	if r.Get("cluster") == nil && len(content.IsDNS1123Label(name)) == 0 {
		r.Set(name, "cluster")
	}
}

// complete adds what every inventory has.
func (r *reading) complete() {
	r.Set(inventory.APIVersion, "apiVersion")
	r.cluster("demo")
	if r.Get("kubernetes") == nil {
		r.Set(kubernetes.Newest().Version, "kubernetes")
	}
	for i := range r.Hosts {
		h := &r.Hosts[i]
		member := slices.Contains(r.etcd, h.Name) || len(r.etcd) == 0 && slices.Contains(h.Roles, inventory.ControlPlane)
		if member && !slices.Contains(h.Roles, inventory.Etcd) {
			h.Roles = append(h.Roles, inventory.Etcd)
		}
		slices.Sort(h.Roles)
		if len(h.Address) > 0 && h.SSH.Host == h.Address[0] {
			h.SSH.Host = ""
		}
		if h.SSH.Port == 22 {
			h.SSH.Port = 0
		}
	}
	if len(r.Hosts) == 0 {
		r.Leave("hosts", "the files have none; import the output of `kubectl get nodes -o yaml` as well, or write them into this file")
	}
	r.ShareSSH()
}

// host returns the entry of a host, which it adds if there is none yet.
func (r *reading) host(name string) *draft.Host {
	i := slices.IndexFunc(r.Hosts, func(h draft.Host) bool { return h.Name == name })
	if i < 0 {
		i = len(r.Hosts)
		r.Hosts = append(r.Hosts, draft.Host{Name: name})
	}
	return &r.Hosts[i]
}

// left lists what was not read of a file.
func (r *reading) left(t tree, prefix string) {
	for _, name := range t.rest(prefix) {
		r.Leave(name, "")
	}
}

// ansibleInventory returns the file of an inventory in a directory.
func ansibleInventory(dir string) string {
	for _, name := range []string{"hosts.yaml", "hosts.yml", "inventory.yaml", "inventory.yml", "inventory.ini", "hosts.ini", "hosts"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.Mode().IsRegular() {
			return filepath.Join(dir, name)
		}
	}
	return ""
}
