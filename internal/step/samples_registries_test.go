// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

const (
	hubConfig = "/etc/containerd/certs.d/docker.io/hosts.toml"
	hubCA     = "/etc/containerd/certs.d/docker.io/ca.pem"
)

func hub(password string) hoststep.Registries {
	server := templates.RegistryHost{User: "me", CA: hoststep.RegistryCA("docker.io")}
	s := hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "docker.io", CA: "pem", Config: templates.RegistryHosts{Server: server}}}}
	s.Hosts[0].Config.Server.Password = secret.Text(password)
	return s
}

func registrySamples() []sample {
	return []sample{{
		kind: "registries",
		make: func(w world) step.Step { return hub("secret") },
		corrupt: wrongAttributes(hubConfig, 0o600, map[string]func(world){
			"another password": func(w world) { must(w, hub("other").Do(w.T.Context(), w.Host)) },
			"another CA":       func(w world) { w.Write(hubCA, 0o644, "other") },
			"a former registry": func(w world) {
				w.Write("/etc/containerd/certs.d/quay.io/hosts.toml", 0o600, templates.RegistryHeader)
			},
		}),
		silence: loop(hubConfig),
	}}
}

// What an administrator has written stays, and so do passwords that the operator's computer does not have.
func TestRegistriesKeep(t *testing.T) {
	const own = "/etc/containerd/certs.d/quay.io/hosts.toml"
	w := steptest.New(t)
	w.Write(own, 0o644, "server = 'https://quay.io'\n")
	if err := hub("secret").Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	if !w.Exists(own) {
		t.Error("the file of an administrator is deleted")
	}
	unknown := hub("")
	unknown.Missing = "the file hub.password"
	done(t, w, unknown, true)
	unknown.Hosts[0].Config.Mirrors = []templates.RegistryHost{{URL: "https://mirror.example.org"}}
	done(t, w, unknown, false)
	if err := unknown.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "hub.password") {
		t.Errorf("a file without its password is written: %v", err)
	}
	if text, err := os.ReadFile(w.Host.Path(hubConfig)); err != nil || !strings.Contains(string(text), "Basic ") {
		t.Errorf("the password is lost: %s, %v", text, err)
	}
}

func TestOptionalRegistries(t *testing.T) {
	const dir = "/etc/containerd/certs.d/_default/"
	s := hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "_default", Optional: true}}}
	for _, test := range []struct {
		file, text string
		stays      bool
	}{{"hosts.toml", "server = 'https://a'\n", true}, {"ca.crt", "pem", true}, {"hosts.toml", templates.RegistryHeader + "# former\n", false}} {
		w := steptest.New(t)
		w.Write(dir+test.file, 0o600, test.text)
		done(t, w, s, test.stays)
		if err := s.Do(t.Context(), w.Host); err != nil {
			t.Fatal(err)
		}
		if text, _ := os.ReadFile(w.Host.Path(dir + "hosts.toml")); (string(text) == templates.RegistryHeader) == test.stays {
			t.Errorf("%+v: hosts.toml is %q", test, text)
		}
	}
}

// Hosts receive the password, and no text for people has it.
func TestRegistriesPassword(t *testing.T) {
	s := hub("hunter2")
	sent, err := json.Marshal(step.List{s})
	if err != nil || !strings.Contains(string(sent), "hunter2") {
		t.Errorf("hosts receive %s, %v", sent, err)
	}
	if printed := fmt.Sprintf("%s %v %+v %#v", s, s, s.Hosts, s.Hosts); strings.Contains(printed, "hunter2") {
		t.Errorf("printed: %s", printed)
	}
}
