// SPDX-License-Identifier: Apache-2.0

// Package containerd_test reads the files that muster writes for containerd with containerd's own code.
package containerd_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/containerd/v2/core/remotes/docker/config"
)

// hosts returns what containerd reads from a golden file of package templates, which is the file of the
// named registry. replace has pairs of texts to replace in it.
func hosts(t *testing.T, registry, golden string, replace ...string) docker.RegistryHosts {
	t.Helper()
	text, err := os.ReadFile("../../../../templates/testdata/" + golden + ".golden")
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), registry)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "hosts.toml"), []byte(strings.NewReplacer(replace...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	return config.ConfigureHosts(t.Context(), config.HostOptions{HostDir: config.HostDirFromRoot(filepath.Dir(dir))})
}

const digest = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// server is a registry that wants a token, which it issues for a login only. It returns the file with its CA.
func server(t *testing.T) (s *httptest.Server, ca string, requests *[]string) {
	requests = new([]string)
	s = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		switch {
		case r.URL.Path == "/token" && user == "robot$cluster" && password == "secret":
			fmt.Fprint(w, `{"token": "t"}`)
		case r.URL.Path == "/token" || r.Header.Get("Authorization") != "Bearer t":
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="https://%s/token",service="s"`, r.Host))
			w.WriteHeader(http.StatusUnauthorized)
		default:
			*requests = append(*requests, r.URL.String())
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			w.Header().Set("Content-Length", "2")
			w.Header().Set("Docker-Content-Digest", digest)
		}
	}))
	t.Cleanup(s.Close)
	ca = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return s, ca, requests
}

func TestMirrorWithLogin(t *testing.T) {
	s, ca, requests := server(t)
	found := hosts(t, "docker.io", "hosts-mirrors.toml", "https://harbor.example.org", s.URL, "/etc/containerd/certs.d/harbor.example.org/ca.pem", ca)
	all, err := found("docker.io")
	if err != nil {
		t.Fatal(err)
	}
	var urls []string
	for _, h := range all {
		urls = append(urls, h.Scheme+"://"+h.Host+h.Path)
	}
	if want := []string{s.URL + "/v2/hub", "http://[2001:db8::5]:5000/v2", "https://registry-1.docker.io/v2"}; !slices.Equal(urls, want) {
		t.Errorf("containerd connects to %q, want %q", urls, want)
	}
	_, got, err := docker.NewResolver(docker.ResolverOptions{Hosts: found}).Resolve(t.Context(), "docker.io/library/nginx:1")
	if err != nil || got.Digest != digest {
		t.Errorf("%s, %v", got.Digest, err)
	}
	if want := []string{"/v2/hub/library/nginx/manifests/1?ns=docker.io"}; !slices.Equal(*requests, want) {
		t.Errorf("requests: %q, want %q", *requests, want)
	}
}

func TestOtherServer(t *testing.T) {
	_, ca, _ := server(t)
	all, err := hosts(t, "registry.muster.local", "hosts-server.toml", "/etc/kubernetes/pki/ca.crt", ca)("registry.muster.local")
	if err != nil || len(all) != 1 || all[0].Host != "10.96.0.11" || all[0].Scheme+all[0].Path != "https/v2" {
		t.Errorf("%+v, %v", all, err)
	}
}

// The error is in the events of the pod.
func TestRefused(t *testing.T) {
	found := hosts(t, "_default", "hosts-refused.toml")
	_, _, err := docker.NewResolver(docker.ResolverOptions{Hosts: found}).Resolve(t.Context(), "quay.io/a/b:1")
	if err == nil || !strings.Contains(err.Error(), "registries.only does not have this registry") {
		t.Error(err)
	}
	t.Log(err)
}

// The cluster's registry receives the name of the image's registry. Its reason for a refusal is in the error, and
// not the 404 before it.
func TestRefusedAfterClusterRegistry(t *testing.T) {
	_, ca, _ := server(t) // all servers of httptest have the same certificate
	var first string
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/refused/v2/") {
			first = r.URL.String()
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"errors": [{"code": "DENIED", "message": "the reason"}]}`)
	}))
	defer s.Close()
	found := hosts(t, "_default", "hosts-pushed.toml", "https://10.96.0.11", s.URL, "/etc/kubernetes/pki/ca.crt", ca)
	_, _, err := docker.NewResolver(docker.ResolverOptions{Hosts: found}).Resolve(t.Context(), "quay.io/a/b:1")
	if err == nil || !strings.Contains(err.Error(), "the reason") || first != "/v2/a/b/manifests/1?ns=quay.io" {
		t.Errorf("%v, after a request for %s", err, first)
	}
}

func TestWithoutSettings(t *testing.T) {
	all, err := hosts(t, "quay.io", "hosts.toml")("quay.io")
	if err != nil || len(all) != 1 || all[0].Host != "quay.io" {
		t.Errorf("%+v, %v", all, err)
	}
}

// muster-image-guard depends on how containerd handles its answers (internal/daemon/imageguard), and on the missing CA while it
// does not run.
func TestGuardEndsTheSearch(t *testing.T) {
	var elsewhere []string
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		elsewhere = append(elsewhere, r.URL.Path)
		w.Header().Set("Content-Length", "2")
		w.Header().Set("Docker-Content-Digest", digest)
	}))
	defer upstream.Close()
	guard := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.String() != "/v2/shop/web/manifests/pushed?ns=docker.io":
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodGet:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"errors": [{"code": "DENIED", "message": "the reason"}]}`)
		}
	}))
	defer guard.Close()
	down, ca, _ := server(t)
	down.Close()
	found := hosts(t, "_default", "hosts-guarded.toml", "https://10.96.0.11", down.URL, "/run/muster-image-guard/ca.crt", ca,
		"http://127.0.0.1:10263", guard.URL, "registries.\n", "registries.\nserver = \""+upstream.URL+"\"\n")
	resolve := func(tag string) error {
		_, _, err := docker.NewResolver(docker.ResolverOptions{Hosts: found}).Resolve(t.Context(), "docker.io/shop/web:"+tag)
		return err
	}
	if err := resolve("pushed"); err == nil || !strings.Contains(err.Error(), "the reason") {
		t.Errorf("a pushed image: %v", err)
	}
	if err := resolve("other"); err != nil {
		t.Errorf("another image: %v", err)
	}
	guard.Close()
	if err := os.Remove(ca); err != nil {
		t.Fatal(err)
	}
	if resolve("pushed") == nil {
		t.Error("a pushed image is resolved without the guard")
	}
	if want := []string{"/v2/shop/web/manifests/other"}; !slices.Equal(elsewhere, want) {
		t.Errorf("the image's own registry receives %q, want %q", elsewhere, want)
	}
}
