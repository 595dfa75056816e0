// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllermanager "k8s.io/kubernetes/cmd/kube-controller-manager/app"
	proxy "k8s.io/kubernetes/cmd/kube-proxy/app"
	scheduler "k8s.io/kubernetes/cmd/kube-scheduler/app"
	scheduleroptions "k8s.io/kubernetes/cmd/kube-scheduler/app/options"
	"k8s.io/kubernetes/cmd/kubelet/app/options"
	kubeletconfig "k8s.io/kubernetes/pkg/kubelet/apis/config"
	kubeletscheme "k8s.io/kubernetes/pkg/kubelet/apis/config/scheme"
	kubeletvalidation "k8s.io/kubernetes/pkg/kubelet/apis/config/validation"
	schedulervalidation "k8s.io/kubernetes/pkg/scheduler/apis/config/validation"
)

// The tests of this package run in the module of each minor release (`make releases`). They
// have its programs read what package templates writes for them.

// written returns an example of what package templates writes.
func written(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "templates", "testdata", name+".golden"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// arguments returns those of the program that a unit starts.
func arguments(t *testing.T, unit string) []string {
	t.Helper()
	_, command, _ := strings.Cut(written(t, unit+".service"), "\nExecStart=")
	lines := strings.Split(command, "\n")
	var args []string
	for i := 1; i < len(lines) && strings.HasSuffix(lines[i-1], `\`); i++ {
		arg := strings.TrimSpace(strings.TrimSuffix(lines[i], `\`))
		if text, err := strconv.Unquote(arg); err == nil {
			arg = text
		}
		args = append(args, strings.ReplaceAll(arg, "%%", "%"))
	}
	if len(args) < 4 {
		t.Fatalf("%s: arguments %q", unit, args)
	}
	return args
}

func TestFlags(t *testing.T) {
	kubeletFlags := pflag.NewFlagSet("kubelet", pflag.ContinueOnError)
	config, err := options.NewKubeletConfiguration()
	if err != nil {
		t.Fatal(err)
	}
	options.NewKubeletFlags().AddFlags(kubeletFlags)
	options.AddKubeletConfigFlags(kubeletFlags, config)
	controllers := controllermanager.NewControllerManagerCommand().Flags()
	for unit, flags := range map[string]*pflag.FlagSet{
		"kube-apiserver":               apiserver.NewAPIServerCommand().Flags(),
		"kube-controller-manager":      controllers,
		"kube-controller-manager-dual": controllers,
		"kube-scheduler":               scheduler.NewSchedulerCommand().Flags(),
		"kubelet":                      kubeletFlags,
	} {
		args := arguments(t, unit)
		if err := flags.Parse(args); err != nil {
			t.Errorf("%s: %v", unit, err)
		}
		for _, arg := range args {
			name, _, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
			f := flags.Lookup(name)
			if f != nil && (f.Deprecated != "" || strings.Contains(strings.ToLower(f.Usage), "deprecated")) {
				t.Errorf("%s: --%s is deprecated: %s %s", unit, name, f.Deprecated, f.Usage)
			}
		}
	}
}

func TestKubeletConfiguration(t *testing.T) {
	_, codecs, err := kubeletscheme.NewSchemeAndCodecs(serializer.EnableStrict)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"kubelet.yaml", "kubelet-control-plane.yaml"} {
		object, _, err := codecs.UniversalDecoder().Decode([]byte(written(t, name)), nil, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		config := object.(*kubeletconfig.KubeletConfiguration)
		config.FailCgroupV1 = false     // whatever this computer has
		config.RegisterWithTaints = nil // the example has one that needs quotes, which no API server accepts
		if err := kubeletvalidation.ValidateKubeletConfiguration(config, utilfeature.DefaultFeatureGate); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestKubeProxyConfiguration(t *testing.T) {
	for _, name := range []string{"kube-proxy.yaml", "kube-proxy-ipv6.yaml"} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(written(t, name)), 0o600); err != nil {
			t.Fatal(err)
		}
		o := proxy.NewOptions()
		o.ConfigFile = path
		if err := o.Complete(proxy.NewProxyCommand().Flags()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := o.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSchedulerConfiguration(t *testing.T) {
	path := filepath.Join(t.TempDir(), "scheduler.yaml")
	if err := os.WriteFile(path, []byte(written(t, "scheduler.yaml")), 0o600); err != nil {
		t.Fatal(err)
	}
	config, err := scheduleroptions.LoadConfigFromFile(klog.Background(), path)
	if err != nil {
		t.Fatal(err)
	}
	if err := schedulervalidation.ValidateKubeSchedulerConfiguration(config); err != nil {
		t.Error(err)
	}
}
