// SPDX-License-Identifier: Apache-2.0

package runtime_test

import (
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/templates"
)

// configured returns the step for registries of a host, by directory.
func configured(t *testing.T, lines ...string) (map[string]hoststep.RegistryHosts, hoststep.Registries) {
	t.Helper()
	tasks, err := runtime.Phase{}.Plan(phasestest.Cluster(t, append(phasestest.OneAndTwo(), lines...)...))
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		for _, s := range task.Steps {
			if r, ok := s.(hoststep.Registries); ok {
				all := map[string]hoststep.RegistryHosts{}
				for _, h := range r.Hosts {
					all[h.Name] = h
				}
				return all, r
			}
		}
	}
	t.Fatal("no step configures registries")
	return nil, hoststep.Registries{}
}

// reached returns to which URLs containerd connects for a registry, in their order.
func reached(h hoststep.RegistryHosts) []string {
	if h.Config.Refused != "" {
		return []string{"refused"}
	}
	var all []string
	for _, m := range h.Config.Mirrors {
		all = append(all, m.URL)
	}
	if h.Config.Server.URL == "" {
		return append(all, "itself")
	}
	return append(all, h.Config.Server.URL)
}

func TestRegistries(t *testing.T) {
	const harbor = "https://harbor.example.org"
	for name, test := range map[string]struct {
		entry string
		want  map[string][]string
	}{
		"none":            {"{}", map[string][]string{}},
		"a mirror":        {"{mirrors: {docker.io: [https://harbor.example.org/hub]}}", map[string][]string{"docker.io": {harbor + "/hub", "itself"}}},
		"some registries": {"{only: [quay.io]}", map[string][]string{"quay.io": {"itself"}, "_default": {"refused"}}},
		"only the add-on": {"{only: [registry.muster.local]}", map[string][]string{"_default": {"refused"}}},
		"a mirror for all, and nothing else": {
			"{only: [harbor.example.org], mirrors: {'*': [https://harbor.example.org], docker.io: [https://harbor.example.org/a, https://harbor.example.org/b]}}",
			map[string][]string{"docker.io": {harbor + "/a", harbor + "/b"}, "_default": {harbor}, "harbor.example.org": {"itself"}},
		},
	} {
		all, _ := configured(t, "registries: "+test.entry)
		if len(all) != len(test.want) {
			t.Errorf("%s: %d directories, want %d", name, len(all), len(test.want))
		}
		for registry, want := range test.want {
			if got := reached(all[registry]); !slices.Equal(got, want) {
				t.Errorf("%s: images of %s come from %q, want %q", name, registry, got, want)
			}
		}
	}
}

func TestRegistryLogin(t *testing.T) {
	all, s := configured(t, "registries: {mirrors: {docker.io: [https://harbor.example.org]}, servers: {harbor.example.org: {user: robot, password: {variable: HARBOR}}}}")
	if m := all["docker.io"].Config.Mirrors[0]; m.User != "robot" || all["harbor.example.org"].Config.Server.User != "robot" {
		t.Errorf("%+v", all)
	}
	if s.Missing != "the environment variable HARBOR" {
		t.Errorf("missing is %q", s.Missing)
	}
}

func TestClusterRegistry(t *testing.T) {
	all, _ := configured(t, "addons: [registry]", "registries: {only: [quay.io]}")
	own := all["registry.muster.local"]
	if got := reached(own); !slices.Equal(got, []string{"https://10.96.0.11:443"}) || own.Config.Server.CA != "/etc/kubernetes/pki/ca.crt" {
		t.Errorf("%q, CA %s", got, own.Config.Server.CA)
	}
}

func TestClusterRegistryIsFirstMirror(t *testing.T) {
	const own, harbor = "https://10.96.0.11:443", "https://harbor.example.org"
	const guard = "http://127.0.0.1:10263"
	for _, test := range []struct {
		options, entry string
		want           map[string][]string
	}{
		{"{}", "{}", map[string][]string{"_default": {own, guard, "itself"}, "muster.local": {"itself"}}},
		{"{mirror: false}", "{only: [quay.io]}", map[string][]string{"_default": {"refused"}, "quay.io": {"itself"}}},
		{"{}", "{mirrors: {docker.io: [" + harbor + "]}}", map[string][]string{"docker.io": {own, guard, harbor, "itself"}, "_default": {own, guard, "itself"}, "muster.local": {"itself"}}},
		{"{}", "{only: [quay.io]}", map[string][]string{"quay.io": {own, guard, "itself"}, "_default": {own, guard, own + "/refused/v2"}, "muster.local": {"refused"}}},
	} {
		all, _ := configured(t, "addons: {registry: "+test.options+"}", "registries: "+test.entry)
		delete(all, "registry.muster.local")
		if len(all) != len(test.want) {
			t.Errorf("%+v: %d directories", test, len(all))
		}
		for registry, want := range test.want {
			if got := reached(all[registry]); !slices.Equal(got, want) {
				t.Errorf("%s, %s: images of %s come from %q, want %q", test.options, test.entry, registry, got, want)
			}
		}
	}
	all, _ := configured(t, "addons: [registry]")
	if others := all["_default"]; !others.Optional || others.Config.Mirrors[0].DialTimeout == 0 {
		t.Errorf("it replaces the file of an administrator, or waits for 30 s: %+v", others)
	}
	if ca := all["_default"].Config.Mirrors[0].CA; ca != templates.ImageGuardCAPath {
		t.Errorf("with the CA %s containerd pulls while the guard does not run", ca)
	}
}
