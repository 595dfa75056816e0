// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

var linuxAMD64, linuxARM64, macOS = platform{"linux", "amd64"}, platform{"linux", "arm64"}, platform{"darwin", "arm64"}

// bundleOf returns a bundle in which the content of each program is the name of its artifact.
func bundleOf(t *testing.T, names string) *bundle.Bundle {
	t.Helper()
	dir := t.TempDir()
	var artifacts []bundle.Artifact
	for name := range strings.FieldsSeq(names) {
		artifacts = append(artifacts, bundle.Artifact{
			Name: name, Version: kubernetes.Newest().Version, Kind: bundle.Binary, Group: bundle.Client,
			Files: []bundle.File{bundletest.Put(t, dir, strings.TrimSuffix(name, "-arm64"), name, 0o755)},
		})
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestExtractChoosesArchitecture(t *testing.T) {
	const both = "kubernetes kubernetes-arm64 helm helm-arm64 k9s k9s-arm64 crictl crictl-arm64"
	for _, c := range []struct {
		has, name string
		here      platform
		want      string
	}{
		{both, "kubectl", linuxARM64, "kubernetes-arm64"},
		{both, "helm", linuxAMD64, "helm"},
		{both, "helm", linuxARM64, "helm-arm64"},
		{both, "k9s", linuxARM64, "k9s-arm64"},
		{both, "crictl", macOS, "crictl"},
		{both, "crictl-arm64", linuxAMD64, "crictl-arm64"},
		{"kubernetes-arm64 crictl crictl-arm64", "crictl", linuxAMD64, "crictl-arm64"},
		{"crictl", "crictl", macOS, "crictl"},
	} {
		to := t.TempDir()
		if err := extract(io.Discard, bundleOf(t, c.has), c.name, to, c.here); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if got, err := os.ReadFile(filepath.Join(to, strings.TrimSuffix(c.name, "-arm64"))); err != nil || string(got) != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestExtractSaysHowToGetAClient(t *testing.T) {
	dir := bundleOf(t, "kubernetes k9s")
	file := filepath.Join(t.TempDir(), "bundle.zip")
	if err := dir.Pack(t.Context(), file); err != nil {
		t.Fatal(err)
	}
	packed, err := bundle.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		bundle *bundle.Bundle
		name   string
		here   platform
		want   string
	}{
		{dir, "helm", linuxAMD64, "`muster bundle build --only helm --out " + dir.Dir() + "`, and then this command again; or install it as https://helm.sh/"},
		{dir, "k9s", linuxARM64, "has no k9s for arm64: "},
		{dir, "crictl", linuxARM64, "`muster bundle build --only crictl --arch amd64 --out " + dir.Dir() + "`"},
		{dir, "crictl-arm64", macOS, "--only crictl --arch arm64 --out clients`, and then `muster bundle extract crictl-arm64 --bundle clients`"},
		{packed, "helm", linuxAMD64, "--only helm --out clients`, and then `muster bundle extract helm --bundle clients`"},
		{packed, "kubectl", linuxARM64, "or install it as https://kubernetes.io/"},
		{dir, "k9s", platform{"darwin", "amd64"}, "k9s for Linux only: install it as https://github.com/derailed/k9s"},
		{dir, "kubectl", macOS, "kubectl for Linux only: install it as https://kubernetes.io/"},
	} {
		if err := extract(io.Discard, c.bundle, c.name, t.TempDir(), c.here); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s on %v: got %v, want %q", c.name, c.here, err, c.want)
		}
	}
}
