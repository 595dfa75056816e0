// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/kube/fields"
)

// Settings are the choices of the file that muster passes on to hosts, to the programs of
// Kubernetes and to its API.
type Settings struct {
	// Sysctl are kernel parameters of all nodes, by their dotted names.
	Sysctl map[string]string
	// FeatureGates are those of all programs.
	FeatureGates map[string]bool
	// Kubelet has fields of KubeletConfiguration for all nodes, and Scheduler those of KubeSchedulerConfiguration.
	Kubelet, Scheduler map[string]any
	// Arguments are those of programs, without the dashes: Programs returns their names.
	Arguments map[string]map[string]string
	// CloudProvider is External if a cloud controller manager initializes nodes, and empty otherwise.
	CloudProvider string
	// ExposeMetrics is set if scheduler, controller manager, etcd and the service proxy serve their metrics to other hosts.
	ExposeMetrics bool
	DNS           DNS
	Setup         Setup // of all hosts; see SetupOf
	// Manifests are files of API objects. They are applied in their order, and then Charts.
	Manifests []Attachment
	Charts    []Chart
	// Resources are those of the workloads of CoreDNS and add-ons, by their names.
	Resources map[string]Resources
	// Prepare is the consent to install missing packages on hosts, and to turn their swap off.
	Prepare bool
	// Images are the paths of archives with images for all nodes. Parsing does not read them, and backups do not contain them.
	Images []string
}

func (s *Settings) keys() []key {
	return slices.Concat([]key{
		{"sysctl", field(&s.Sysctl, (*reader).sysctl).shaped(singleValues), "", "kernel parameters of all nodes"},
		{"featureGates", field(&s.FeatureGates, (*reader).featureGates), "", "feature gates for all Kubernetes components"},
		{"kubelet", field(&s.Kubelet, (*reader).kubelet).shaped(settingsOf(fields.Kubelet)), "", "fields of KubeletConfiguration, for all nodes"},
		{"scheduler", field(&s.Scheduler, (*reader).scheduler).shaped(settingsOf(fields.Scheduler)), "", "fields of KubeSchedulerConfiguration"},
		{"arguments", field(&s.Arguments, (*reader).arguments).shaped(shape.Value{Kind: shape.Section, Name: "arguments", Keys: argumentKeys}), "",
			"extra command-line flags of Kubernetes components, without the leading dashes"},
		{"cloudProvider", choice(&s.CloudProvider, "a cloud provider", External), "", "set it if an external cloud controller manager initializes the nodes"},
		{"exposeMetrics", flag(&s.ExposeMetrics), "false",
			"whether the scheduler, the controller manager, etcd and the service proxy serve their metrics to other hosts"},
		{"dns", section("dns", &s.DNS, plain), "", "how CoreDNS resolves names outside the cluster's domain"},
	}, s.Setup.keys("all hosts"), []key{
		{"manifests", field(&s.Manifests, (*reader).manifests), "", "files or directories of API objects, which are applied in this order once the cluster works"},
		{"charts", sections("charts", &s.Charts, (*reader).charts), "", "Helm charts, which are installed after the manifests"},
		{"resources", namedSections("resources", &s.Resources, (*reader).resources), "",
			"replicas, CPU and memory of CoreDNS and add-ons, by the name of the Deployment or DaemonSet"},
		{"prepare", flag(&s.Prepare), "false", "whether muster installs missing packages on the hosts, and turns swap off"},
		{"images", field(&s.Images, (*reader).images), "", "archives of container images; every node imports them before its first pod starts, and keeps the images"},
	})
}

func settingsOf(config string) shape.Value { return shape.Value{Kind: shape.Settings, Name: config} }

// External is the only value of Settings.CloudProvider.
const External = "external"

// Programs of Kubernetes that have Settings.Arguments.
const (
	APIServer         = "kube-apiserver"
	ControllerManager = "kube-controller-manager"
	Scheduler         = "kube-scheduler"
	Kubelet           = "kubelet"
)

// Programs returns the programs that have Settings.Arguments.
func Programs() []string { return []string{APIServer, ControllerManager, Scheduler, Kubelet} }

// ArgumentsOf returns what the file adds to the arguments of a program, without feature gates.
func (s Settings) ArgumentsOf(program string) map[string]string {
	all := maps.Clone(s.Arguments[program])
	if program != Kubelet || s.CloudProvider == "" {
		return all
	}
	if all == nil {
		all = make(map[string]string)
	}
	all["cloud-provider"] = s.CloudProvider
	return all
}

// NodePorts returns the first and the last NodePort of Services: those of the API server's argument
// (k8s.io/apimachinery/pkg/util/net, PortRange), or its default. The API server refuses other texts.
func (s Settings) NodePorts() (first, last int) {
	var sign rune
	if _, err := fmt.Sscanf(s.Arguments[APIServer]["service-node-port-range"], "%d%c%d", &first, &sign, &last); err != nil {
		return cmp.Or(first, 30000), cmp.Or(first, 32767)
	}
	if sign == '+' {
		last += first
	}
	return first, last
}

// KubeletOf returns the fields of KubeletConfiguration that the file has for a host.
func (s Settings) KubeletOf(h Host) map[string]any {
	all := make(map[string]any)
	if len(s.FeatureGates) > 0 {
		gates := make(map[string]any)
		for name, on := range s.FeatureGates {
			gates[name] = on
		}
		all["featureGates"] = gates
	}
	return over(over(all, s.Kubelet), h.Kubelet)
}

// over returns the fields of both, and those of top where both have one. Mappings are joined.
func over(base, top map[string]any) map[string]any {
	all := maps.Clone(base)
	for key, value := range top {
		below, isMapping := value.(map[string]any)
		former, wasMapping := all[key].(map[string]any)
		if isMapping && wasMapping {
			value = over(former, below)
		}
		all[key] = value
	}
	return all
}

// SysctlOf returns the kernel parameters that the file has for a host.
func (s Settings) SysctlOf(h Host) map[string]string {
	all := make(map[string]string)
	maps.Copy(all, s.Sysctl)
	maps.Copy(all, h.Sysctl)
	return all
}

// entries reads a mapping with any keys.
func (r *reader) entries(v value, what, example string, read func(key string, item value)) {
	if n := follow(v.node); n.Kind != yaml.MappingNode {
		r.fault(v.path, "write it as {"+example+"}", "expected %s, found %s", what, describe(n))
		return
	}
	r.pairs(v, func(key string, _ *yaml.Node, item value) { read(key, item) })
}

func (r *reader) featureGates(v value) map[string]bool {
	all := make(map[string]bool)
	r.entries(v, "feature gates", "NodeSwap: true", func(name string, v value) {
		if !regexp.MustCompile(`^[A-Za-z0-9]+$`).MatchString(name) {
			r.fault(v.path, "write it as NodeSwap", "%q is not the name of a feature gate", name)
		}
		all[name], _ = r.boolean(v)
	})
	return orNil(all)
}

func argumentKeys() (all []shape.Key) {
	for _, program := range Programs() {
		all = append(all, shape.Key{Name: program, Value: singleValues, About: "arguments of " + program})
	}
	return all
}

// arguments reads the arguments of programs.
func (r *reader) arguments(v value) map[string]map[string]string {
	all, read := make(map[string]map[string]string), make(map[string]func(value))
	for _, program := range Programs() {
		read[program] = func(v value) {
			all[program] = make(map[string]string)
			r.entries(v, "arguments", "event-ttl: 3h", func(name string, v value) {
				r.argument(v, program, name)
				all[program][name] = r.text(v)
			})
		}
	}
	r.mapping(v, read)
	return orNil(all)
}

// orNil returns nil for an empty mapping, which the normal form leaves out.
func orNil[M ~map[string]V, V any](all M) M {
	if len(all) == 0 {
		return nil
	}
	return all
}

func (r *reader) argument(v value, program, name string) {
	instead, own := ownArgument(name)
	field := r.fieldFor(program, name)
	switch {
	case !regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`).MatchString(name):
		r.fault(v.path, "write it without the leading dashes, and put its value after the colon: {event-ttl: 3h}", "%q is not the name of an argument", name)
	case own && instead != "":
		r.fault(v.path, "write "+instead, "muster sets this argument")
	case own:
		r.fault(v.path, "remove it", "the cluster works only with the value that muster sets")
	case field != "":
		r.fault(v.path, "write it there", "the configuration file has a field for it: %s", field)
	}
}

// fieldFor returns the field of a program's configuration file that replaces an argument.
func (r *reader) fieldFor(program, argument string) string {
	section := map[string]string{Kubelet: fields.Kubelet, Scheduler: fields.Scheduler}[program]
	if section == "" {
		return ""
	}
	for name := range r.known(section) {
		if strings.EqualFold(name, strings.ReplaceAll(argument, "-", "")) {
			return section + "." + name
		}
	}
	return ""
}

// known returns the fields of a configuration file in the version of the cluster.
func (r *reader) known(config string) map[string]any {
	if r.fields[config] == nil {
		if r.fields == nil {
			r.fields = make(map[string]map[string]any)
		}
		r.fields[config] = fields.Of(config, r.version)
	}
	return r.fields[config]
}

// configuration reads fields of the kubelet's or the scheduler's configuration file. own are those that muster sets and
// that must not be changed, with what to do instead.
func (r *reader) configuration(v value, config string, own map[string]string) map[string]any {
	refused := func(field value) bool {
		name := strings.TrimPrefix(field.path, v.path+".")
		hint, is := own[name]
		if is {
			r.fault(field.path, hint, "muster sets this field")
		}
		return is
	}
	all, _ := r.typed(v, r.known(config), refused).(map[string]any)
	return orNil(all)
}

// typed reads a value of a type as package fields describes it.
func (r *reader) typed(v value, known any, refused func(value) bool) any {
	switch known := known.(type) {
	case []any:
		list := []any{}
		r.list(v, func(v value) { list = append(list, r.typed(v, known[0], refused)) })
		return list
	case map[string]any:
		all, read := make(map[string]any), make(map[string]func(value))
		if each, free := known[fields.Each]; free {
			r.entries(v, "keys and values", "key: value", func(key string, v value) { all[key] = r.typed(v, each, refused) })
			return all
		}
		for key, below := range known {
			read[key] = func(v value) {
				if !refused(v) {
					all[key] = r.typed(v, below, refused)
				}
			}
		}
		r.mapping(v, read)
		return all
	}
	return r.single(v, known)
}

// single reads one value.
func (r *reader) single(v value, kind any) any {
	if kind == fields.Any {
		var out any
		if err := follow(v.node).Decode(&out); err != nil {
			r.fault(v.path, "", "%v", err)
		}
		return out
	}
	s := r.text(v)
	if s == "" {
		return nil
	}
	switch kind {
	case fields.Bool:
		b, _ := r.boolean(v)
		return b
	case fields.Whole:
		n, err := strconv.Atoi(s)
		if err != nil {
			r.fault(v.path, "", "%q is not a whole number", s)
		}
		return n
	case fields.Number:
		n, err := strconv.ParseFloat(s, 64)
		if err != nil {
			r.fault(v.path, "", "%q is not a number", s)
		}
		return n
	case fields.Duration:
		if _, err := time.ParseDuration(s); err != nil {
			r.fault(v.path, "write it as 90s or 5m", "%q is not a duration", s)
		}
	}
	return s
}

func (r *reader) scheduler(v value) map[string]any {
	return r.configuration(v, fields.Scheduler, ownSchedulerFields())
}

func (r *reader) kubelet(v value) map[string]any {
	return r.configuration(v, fields.Kubelet, ownKubeletFields())
}

// ProgramFields returns the fields that a file can set of a configuration file, as fields.Of describes them.
func ProgramFields(config, version string) map[string]any {
	all := fields.Of(config, version)
	if config == fields.Kubelet {
		for name := range ownKubeletFields() {
			delete(all, name)
		}
	}
	return all
}

// checkSettings reports settings that contradict others.
func checkSettings(r *reader, f file) {
	pods := func(path string, kubelet map[string]any) {
		most, _ := kubelet["maxPods"].(int)
		if addresses := f.inv.Network.podsOfNode(); addresses > 0 && most > addresses {
			r.fault(path+".maxPods", "", "a node has addresses for %d pods", addresses)
		}
	}
	pods("kubelet", f.inv.Settings.Kubelet)
	for _, h := range f.withTemplates() {
		pods(child(h.path, "kubelet"), h.Kubelet)
		for key, given := range map[string]bool{"kubelet": h.Kubelet != nil, "sysctl": h.Sysctl != nil} {
			if given && len(h.Roles) > 0 && !h.IsNode() {
				r.fault(child(h.path, key), "remove it, or write a file of /etc/sysctl.d yourself", "an etcd-only host is not a Kubernetes node")
			}
		}
	}
}
