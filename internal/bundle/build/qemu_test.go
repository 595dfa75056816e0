// SPDX-License-Identifier: Apache-2.0

//go:build qemu

package build

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/version"
)

// TestProgramsForARM64 builds programs with the cross compilers, and starts them on this
// computer in Debian's qemu-user-static. Kubernetes, and others that take as long, are built
// in the same way as muster-node.
func TestProgramsForARM64(t *testing.T) {
	b, err := Build(t.Context(), Options{
		Source: tree, Out: filepath.Join(t.TempDir(), "bundle"), Architectures: []string{"arm64"},
		Only: []string{"runc", "cni-plugins", "muster-node", "containerd-shim-muster-v2", "pause"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []struct {
		artifact, file, args, in, want string
	}{
		{"runc-arm64", "runc", "--version", "", "libseccomp: "},
		{"cni-plugins-arm64", "bridge", "", `{"cniVersion": "1.0.0"}`, `"supportedVersions"`},
		{"muster-node-arm64", "muster-node", "version", "", version.Version},
		{"containerd-shim-muster-v2-arm64", "containerd-shim-muster-v2", "-v", "", "containerd-shim-muster-v2"},
	} {
		path := filepath.Join(t.TempDir(), p.file)
		if err := os.WriteFile(path, content(t, b, p.artifact, p.file), 0o755); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "qemu-aarch64-static", append([]string{path}, strings.Fields(p.args)...)...)
		cmd.Env, cmd.Stdin = append(os.Environ(), "CNI_COMMAND=VERSION"), strings.NewReader(p.in)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), p.want) {
			t.Errorf("%s: %v: %s", cmd, err, out)
		}
	}
	pause := content(t, b, bundle.NameFor("pause", "arm64"), "pause.tar")
	img, err := tarball.Image(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(pause)), nil }, nil)
	if err != nil {
		t.Fatal(err)
	}
	if config, err := img.ConfigFile(); err != nil || config.Architecture != "arm64" {
		t.Errorf("the image pause is for %+v, %v", config, err)
	}
}

func TestPauseForARM64(t *testing.T) {
	dir := t.TempDir()
	if err := pauseBuild().make(t.Context(), (&workshop{source: tree}).on("arm64"), dir); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("qemu-aarch64-static", dir+"/pause", "-v").Output(); err != nil || string(out) != "pause "+pauseVersion+" (muster)\n" {
		t.Errorf("-v prints %q, %v", out, err)
	}
	// The shell leaves a child behind, and becomes pause.
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "sleep 1 & exec qemu-aarch64-static "+dir+"/pause -l")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the child is collected", func() bool { return statusField(cmd.Process.Pid, "Name") != "sh" && children(t, cmd.Process.Pid) == "" })
	if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}
