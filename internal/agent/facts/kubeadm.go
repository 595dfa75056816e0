// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Kubeadm is what kubeadm has set up on a node. It has no secrets.
type Kubeadm struct {
	Runs bool // its kubelet does
	// Arguments are those of the kubelet and of kubeadm's static pods, by program and without dashes.
	// Several values of one are separated by commas.
	Arguments    map[string]map[string]string
	APIServerTag string   // of its image
	OtherPods    []string // the paths of other manifests of static pods
	// Kubelet and Containerd are the settings of their configuration files, by dotted keys.
	Kubelet, Containerd map[string]string
	Namespaces          []string // of containerd, with containers
	Cgroupfs            bool     // pods have control groups that systemd does not manage
	Names               []string // in the certificate of the API server
	// Authorities has a hash of each CA and of the key of service accounts, if the host can sign with it,
	// and Unusable the reason for each other one.
	Authorities map[pki.CA]string
	Unusable    []string
	// Unsettled are the workloads that were not ready when the adoption began.
	Unsettled []string
	// Network is the file of CNI that the runtime uses, and Plugins the types in it.
	Network string
	Plugins []string
	// PodsMiB is the memory that pods use and that the kernel cannot reclaim.
	PodsMiB    int
	Encryption KubeadmEncryption
	Etcd       KubeadmEtcd
}

// KubeadmEncryption is the API server's configuration for Secrets in etcd.
type KubeadmEncryption struct {
	Path    string   // empty if it has none
	Keys    []string // names, as of encryption.Import
	Hash    string   // of the keys
	Problem string   // why they cannot be imported
}

// KubeadmEtcd is what the member of etcd returns before an adoption.
type KubeadmEtcd struct {
	Version string
	Members []struct {
		Name      string
		PeerURLs  []string
		IsLearner bool
	}
	Problem string // why it is not healthy
}

// Etcd is the name of etcd in Kubeadm.Arguments.
const Etcd = "etcd"

// KubeadmFlags is the file with kubeadm's arguments for the kubelet.
const KubeadmFlags = templates.KubeletDir + "/kubeadm-flags.env"

// Has reports whether the node has the manifest of a program. k may be nil.
func (k *Kubeadm) Has(program string) bool { return k != nil && k.Arguments[program] != nil }

func (g gatherer) kubeadm(ctx context.Context) {
	g.facts.Adopting = g.exists(templates.AdoptingPath)
	if g.facts.Cluster != "" && !g.facts.Adopting || !g.exists(KubeadmFlags) {
		return
	}
	k := &Kubeadm{Arguments: map[string]map[string]string{}, Cgroupfs: g.exists("/sys/fs/cgroup/kubepods")}
	g.facts.Kubeadm = k
	g.kubeletArguments(ctx, k)
	g.staticPods(k)
	k.Kubelet = g.settings(templates.KubeletConfigPath, yaml.Unmarshal)
	g.containerd(k)
	g.podNetwork(k)
	g.podsMemory(k)
	for line := range strings.Lines(g.head(templates.AdoptingPath)) {
		if !strings.HasPrefix(line, "#") {
			k.Unsettled = append(k.Unsettled, strings.TrimSpace(line))
		}
	}
	if k.Has(inventory.APIServer) {
		g.kubeadmKeys(k)
	}
	if k.Has(Etcd) && !g.facts.Adopting {
		if err := g.kubeadmEtcd(ctx, &k.Etcd); err != nil {
			k.Etcd.Problem = err.Error()
		}
	}
}

// kubeletArguments reads those of the process, as several files contribute to them.
func (g gatherer) kubeletArguments(ctx context.Context, k *Kubeadm) {
	state, err := g.host.Units.State(ctx, templates.KubeletService)
	var pid []byte
	if err == nil && state.Active {
		pid, err = g.host.Exec.Run(ctx, nil, "systemctl", "show", "--property=MainPID", "--value", templates.KubeletService)
	}
	if err != nil {
		g.facts.Problems = append(g.facts.Problems, "arguments of the kubelet: "+err.Error())
	}
	if k.Runs = err == nil && state.Active; k.Runs {
		k.Arguments[inventory.Kubelet] = Arguments(strings.Split(g.read("/proc/"+string(bytes.TrimSpace(pid))+"/cmdline"), "\x00"))
	}
}

// Arguments returns the flags of a command line by their names.
func Arguments(argv []string) map[string]string {
	all := map[string]string{}
	for i, arg := range argv {
		if !strings.HasPrefix(arg, "-") {
			continue
		}
		name, value, has := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if !has {
			value = "true"
			if i+1 < len(argv) && argv[i+1] != "" && !strings.HasPrefix(argv[i+1], "-") {
				value = argv[i+1]
			}
		}
		if former, is := all[name]; is && former != value {
			value = former + "," + value
		}
		all[name] = value
	}
	return all
}

// staticPods reads the files that the kubelet does: all but hidden ones (pkg/kubelet/config/file.go).
func (g gatherer) staticPods(k *Kubeadm) {
	for _, file := range g.under(templates.StaticPodsDir) {
		program := strings.TrimSuffix(path.Base(file), ".yaml")
		var pod struct {
			Spec struct {
				Containers []struct {
					Image         string
					Command, Args []string
				}
			}
		}
		known := slices.Contains([]string{Etcd, inventory.APIServer, inventory.ControllerManager, inventory.Scheduler}, program)
		switch {
		case strings.HasPrefix(program, "."):
		case known && file == templates.StaticPodPath(program) && yaml.Unmarshal([]byte(g.head(file)), &pod) == nil && len(pod.Spec.Containers) == 1:
			c := pod.Spec.Containers[0]
			k.Arguments[program] = Arguments(append(c.Command, c.Args...))
			if image, _, _ := strings.Cut(c.Image, "@"); program == inventory.APIServer {
				k.APIServerTag = image[strings.LastIndexByte(image, ':')+1:]
			}
		default:
			k.OtherPods = append(k.OtherPods, file)
		}
	}
}

// settings reads a configuration file. The error of a parser could quote a password.
func (g gatherer) settings(file string, parse func([]byte, any) error) map[string]string {
	var document map[string]any
	if parse([]byte(g.head(file)), &document) != nil {
		g.facts.Problems = append(g.facts.Problems, file+" cannot be parsed")
	}
	return Flatten(document)
}

// Flatten returns the values of nested mappings by dotted keys. The items of lists are separated by commas.
func Flatten(document map[string]any) map[string]string {
	all := map[string]string{}
	for key, value := range document {
		switch value := value.(type) {
		case nil:
		case map[string]any:
			for below, text := range Flatten(value) {
				all[key+"."+below] = text
			}
		case []any:
			items := make([]string, len(value))
			for i, item := range value {
				items[i] = fmt.Sprint(item)
			}
			all[key] = strings.Join(items, ",")
		default:
			all[key] = fmt.Sprint(value)
		}
	}
	return all
}

// containerd reads its configuration with the files that this imports, without logins and headers.
func (g gatherer) containerd(k *Kubeadm) {
	k.Containerd = g.settings(templates.ContainerdConfigPath, toml.Unmarshal)
	for pattern := range strings.SplitSeq(k.Containerd["imports"], ",") {
		if pattern == "" {
			continue
		}
		if !path.IsAbs(pattern) {
			pattern = path.Join(path.Dir(templates.ContainerdConfigPath), pattern)
		}
		files, _ := filepath.Glob(g.host.Path(pattern)) // containerd does not start with a wrong pattern
		for _, file := range files {
			for key, value := range g.settings(path.Join("/", strings.TrimPrefix(file, g.host.Root)), toml.Unmarshal) {
				k.Containerd[key] = value
			}
		}
	}
	for key := range k.Containerd {
		if strings.Contains(key, ".registry.") && !strings.HasSuffix(key, ".config_path") {
			k.Containerd[key] = "..."
		}
	}
	for _, dir := range g.under("/run/containerd/io.containerd.runtime.v2.task") {
		if len(g.names(dir)) > 0 {
			k.Namespaces = append(k.Namespaces, path.Base(dir))
		}
	}
}

func (g gatherer) podNetwork(k *Kubeadm) {
	if len(g.facts.CustomCNI) == 0 || g.facts.Cluster != "" {
		return
	}
	var config struct{ Plugins []struct{ Type string } }
	k.Network = g.facts.CustomCNI[0]
	if err := json.Unmarshal([]byte(g.head(k.Network)), &config); err != nil {
		g.facts.Problems = append(g.facts.Problems, k.Network+": "+err.Error())
	}
	for _, p := range config.Plugins {
		k.Plugins = append(k.Plugins, p.Type)
	}
}

// podsMemory reads the working set as the kubelet does (github.com/google/cadvisor, setMemoryStats).
func (g gatherer) podsMemory(k *Kubeadm) {
	const group = "/sys/fs/cgroup/kubepods.slice/"
	var used, inactive int
	_, stat, _ := strings.Cut("\n"+g.read(group+"memory.stat"), "\ninactive_file ")
	if _, err := fmt.Sscan(g.read(group+"memory.current")+" "+stat, &used, &inactive); err == nil { // cgroupfs has no such group
		k.PodsMiB = (used - inactive) >> 20
	}
}

func (g gatherer) kubeadmKeys(k *Kubeadm) {
	read := func(file string) []byte { return []byte(g.read(templates.PKIDir + "/" + file)) }
	k.Authorities = map[pki.CA]string{}
	for _, ca := range []pki.CA{pki.Kubernetes, pki.Etcd, pki.FrontProxy, pki.ServiceAccounts} {
		public, key := read(ca.CertFile()), read(ca.KeyFile())
		if err := g.signs(ca, public, key); err != nil {
			k.Unusable = append(k.Unusable, fmt.Sprintf("%s/%s: %v", templates.PKIDir, ca.KeyFile(), err))
			continue
		}
		k.Authorities[ca] = fmt.Sprintf("%x", sha256.Sum256(public))
	}
	var err error
	if k.Names, err = pki.NamesOf(read(pki.APIServer(nil, nil).CertFile())); err != nil {
		k.Unusable = append(k.Unusable, "the certificate of the API server: "+err.Error())
	}
	e := &k.Encryption
	if e.Path = k.Arguments[inventory.APIServer]["encryption-provider-config"]; e.Path == "" {
		return
	}
	keys, err := encryption.Import([]byte(g.head(e.Path)))
	var file []byte
	if err == nil {
		file, err = encryption.Render(keys)
	}
	if e.Keys, e.Hash = encryption.Names(keys), encryption.Hash(file); err != nil {
		e.Problem = err.Error()
	}
}

// signs returns why a key cannot be used for a CA or for service accounts.
func (g gatherer) signs(ca pki.CA, public, keyPEM []byte) error {
	if len(keyPEM) == 0 {
		return errors.New("it is missing")
	}
	if ca != pki.ServiceAccounts {
		return pki.MatchesCA(public, keyPEM, ca, g.host.Now())
	}
	key, err := pki.ParseKey(keyPEM)
	if err != nil {
		return err
	}
	own, err := pki.EncodePublicKey(key)
	if err == nil && !bytes.Equal(own, public) {
		err = fmt.Errorf("%s has other keys than its public one", ca.CertFile())
	}
	return err
}

// kubeadmEtcd uses the JSON interface of etcd, which kubeadm leaves on
// (https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/).
func (g gatherer) kubeadmEtcd(ctx context.Context, e *KubeadmEtcd) error {
	ctx, cancel := context.WithTimeout(ctx, 2*factTimeout)
	defer cancel()
	client := pki.EtcdHealthClient("")
	as := kube.Credentials{
		Server: "https://localhost:2379", CA: templates.PKIDir + "/" + pki.Etcd.CertFile(),
		Cert: templates.PKIDir + "/" + client.CertFile(), Key: templates.PKIDir + "/" + client.KeyFile(),
	}
	var version struct{ EtcdServer string }
	for _, ask := range []struct {
		call kube.Call
		into any
	}{
		{kube.Call{Method: http.MethodGet, Path: "/version"}, &version},
		{kube.Call{Method: http.MethodGet, Path: "/health"}, &struct{}{}},
		{kube.Call{Method: http.MethodPost, Path: "/v3/cluster/member/list", Body: []byte("{}")}, e},
	} {
		answer, err := g.host.API.Call(ctx, as, ask.call)
		if err == nil {
			err = json.Unmarshal(answer, ask.into)
		}
		if err != nil {
			return fmt.Errorf("request %s: %w", ask.call.Path, err)
		}
	}
	e.Version = version.EtcdServer
	return nil
}
