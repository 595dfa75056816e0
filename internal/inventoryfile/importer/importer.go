// SPDX-License-Identifier: Apache-2.0

// Package importer reads the files of other installers, of Terraform and of Vagrant, as drafts of an inventory. What an inventory
// cannot have is listed in the draft by its name.
package importer

import (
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
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/internal/text/yamlerror"
	"github.com/muster-project/muster/inventory"
)

// Formats describes the files that Read accepts.
const Formats = "an inventory of kubespray, a file of k0sctl, a configuration of kubeadm or its ConfigMap, " +
	"the output of `kubectl get nodes -o yaml`, that of `terraform output -json`, or an ssh_config such as that of `vagrant ssh-config`"

// reading is a draft in the making.
type reading struct {
	*draft.Draft
	source  string          // name of the file that is being read
	named   map[string]int  // index in Hosts
	etcd    map[string]bool // names of the hosts with etcd; if it is empty, they are the control planes
	nodes   map[string]bool // names of the hosts that are from a running cluster
	members []draft.Host    // of kubeadm's configuration, which these replace
}

// Read returns the draft of an inventory with all that the files have. A directory stands for an inventory of kubespray.
func Read(paths ...string) (*draft.Draft, error) { return ReadWithInput(nil, paths...) }

// ReadWithInput is Read in which the path "-" stands for in, unless that is nil.
func ReadWithInput(in io.Reader, paths ...string) (*draft.Draft, error) {
	r := &reading{Draft: new(draft.Draft), named: map[string]int{}, etcd: map[string]bool{}, nodes: map[string]bool{}}
	for _, path := range paths {
		var err error
		if path == "-" && in != nil {
			path, err = standardInput, r.input(in)
		} else {
			err = r.file(path)
		}
		if err == nil && len(r.Hosts)+len(r.members) > ansible.MaxHosts {
			err = ansible.ErrTooManyHosts
		}
		if err != nil {
			return nil, fmt.Errorf("import %s: %w", path, err)
		}
	}
	r.complete()
	return r.Draft, nil
}

const standardInput = "the standard input"

func (r *reading) input(in io.Reader) error {
	text, err := textfile.Read(in)
	if err != nil {
		return err
	}
	r.source = standardInput
	return r.content(text, "")
}

func (r *reading) file(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return r.directory(path)
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return err
	}
	r.source = filepath.Base(path)
	return r.content(text, path)
}

// errFormat is returned for a text in another format.
var errFormat = errors.New("its format is not known: muster reads " + Formats)

// content reads a text in one of the formats. path is empty if it is not that of a file.
func (r *reading) content(text, path string) error {
	if outputs, ok := terraformOutputs([]byte(text)); ok {
		return r.terraform(outputs)
	}
	if err := invisible(text); err != nil {
		return err
	}
	docs, err := documents(text)
	if slices.ContainsFunc(docs, isObject) {
		return r.objects(docs)
	}
	inv := ansible.New()
	inv.File = r.source
	is, invalid := readAnsible(inv, text, docs)
	switch {
	case invalid != nil:
		return invalid
	case is && path != "":
		return r.kubespray(inv, filepath.Dir(path))
	case is:
		return r.kubespray(inv, "")
	case sshHost.MatchString(text):
		return r.sshConfig(text)
	}
	return unknownFormat(text, err)
}

// unknownFormat returns the error for a text, given that of reading it as YAML.
func unknownFormat(text string, err error) error {
	if err == nil {
		return errFormat
	}
	switch problem := strings.TrimPrefix(err.Error(), "yaml: "); {
	case strings.HasPrefix(strings.TrimSpace(text), "{"):
		return fmt.Errorf("invalid or incomplete JSON: %s", problem)
	case strings.Contains(text, "hosts:") || strings.Contains(text, "apiVersion:"):
		return fmt.Errorf("invalid YAML: %s", problem)
	default:
		return fmt.Errorf("%w (as YAML: %s)", errFormat, problem)
	}
}

func isObject(doc *yaml.Node) bool {
	return doc.Kind == yaml.MappingNode && slices.ContainsFunc(doc.Content, func(key *yaml.Node) bool { return key.Value == "apiVersion" })
}

// objects reads the documents of a file.
func (r *reading) objects(docs []*yaml.Node) error {
	var all []tree
	for _, doc := range docs {
		if !isObject(doc) {
			r.Leave(fmt.Sprintf("the document on line %d", doc.Line), "it has no apiVersion")
			continue
		}
		var v any
		err := doc.Decode(&v)
		if e, ok := errors.AsType[*yaml.TypeError](err); ok {
			return errors.New(e.Errors[0])
		} else if err != nil {
			return err
		}
		object, _ := asTree(withTextKeys(v))
		all = append(all, object)
	}
	return r.list(all)
}

// list reads objects. Those of other kinds are named, unless there are only such.
func (r *reading) list(objects []tree) error {
	unknown := 0
	for _, o := range objects {
		name := strings.TrimSpace(text(o["kind"]) + " " + text(o.section("metadata")["name"]))
		err := r.object(o)
		if errors.Is(err, errFormat) || errors.Is(err, errConfigMap) {
			if unknown++; unknown < len(objects) {
				r.Leave(name, "save it in a file of its own, and list that under `manifests`")
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// object reads an object with an apiVersion.
func (r *reading) object(doc tree) error {
	version, kind := doc.text("apiVersion"), doc.text("kind")
	group, _, _ := strings.Cut(version, "/")
	switch {
	case group == "k0sctl.k0sproject.io":
		return r.k0sctl(doc)
	case group == "k0s.k0sproject.io":
		r.k0s(doc, "")
		r.left(doc, "")
	case group == "kubeadm.k8s.io", group == "kubelet.config.k8s.io", group == "kubeproxy.config.k8s.io":
		r.kubeadm(doc, kind)
	case version == "v1" && kind == "ConfigMap":
		return r.configMap(doc)
	case version == "v1" && kind == "Node":
		r.node(doc)
	case version == "v1" && (kind == "List" || kind == "NodeList"):
		items := doc.items("items")
		for _, item := range items {
			if item["kind"] == nil || item["kind"] == "Node" { // the API's own list has no kinds
				item["apiVersion"], item["kind"] = version, "Node"
			}
		}
		return r.list(items)
	default:
		return fmt.Errorf("%w; this is %s", errFormat, strings.TrimSpace(kind+" "+version))
	}
	return nil
}

// documents returns those of a YAML file, which can be JSON, that are not empty.
func documents(text string) (all []*yaml.Node, err error) {
	for dec := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc yaml.Node
		if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, yamlerror.Locate([]byte(text), err)
		}
		if doc.Content[0].Tag != "!!null" {
			all = append(all, doc.Content[0])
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
	} else if bundled := kubernetes.Nearest(v).Version; bundled != v {
		r.Note(fmt.Sprintf("Kubernetes %s needs a bundle of its own (see `muster help bundle-guide`). muster has one for %s.", v, bundled))
	}
	r.Set(near, "kubernetes")
}

// notName matches what a name cannot have.
var notName = regexp.MustCompile(`[^a-z0-9-]+`)

// cluster sets the name of the cluster.
func (r *reading) cluster(given string) {
	name := strings.Trim(notName.ReplaceAllString(strings.ToLower(given), "-"), "-")
	if r.Get("cluster") == nil && len(content.IsDNS1123Label(name)) == 0 {
		if r.Set(name, "cluster"); name != given {
			r.Note(fmt.Sprintf("The cluster %s is named %s.", given, name))
		}
	}
}

// complete adds what every inventory has.
func (r *reading) complete() {
	r.Set(inventory.APIVersion, "apiVersion")
	r.cluster("demo")
	if r.Get("kubernetes") == nil {
		r.Set(kubernetes.Newest().Version, "kubernetes")
		r.Say("kubernetes", "The files name no version: this is the newest.")
	}
	r.addMembers()
	r.completeHosts()
	r.ShareSSH()
	r.notePlaceholders()
}

// left lists what was not read of a file.
func (r *reading) left(t tree, prefix string) {
	for _, name := range t.rest(prefix) {
		r.Leave(name, "")
	}
}
