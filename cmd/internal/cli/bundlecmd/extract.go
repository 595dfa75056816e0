// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// clientPages are the programs for the operator's computer, each with the page of its project
// that explains how to install it without a bundle.
var clientPages = map[string]string{
	"kubectl": "https://kubernetes.io/docs/tasks/tools/",
	"helm":    "https://helm.sh/docs/intro/install/",
	"k9s":     "https://github.com/derailed/k9s#installation",
}

// platform is an operating system and an architecture, by their names in Go.
type platform struct{ os, arch string }

type bundleExtractOptions struct {
	to     string
	choice *bundleChoice
}

func newBundleExtractCommand(choice *bundleChoice) *cobra.Command {
	o := bundleExtractOptions{choice: choice}
	cmd := &cobra.Command{
		Use:   "extract ARTIFACT...",
		Short: "Extract binaries such as kubectl and helm from a bundle",
		Long: "Extract the files of each named artifact into a directory, and verify them.\n\n" +
			"kubectl, helm and k9s are extracted for this computer, which must run Linux. crictl is extracted for the hosts. If " +
			"the bundle has both architectures, crictl is for amd64 and crictl-arm64 is for arm64.\n\n" +
			"A release bundle contains all four binaries. To add helm, k9s and crictl to your own bundle, run `muster bundle build --group client`.",
		Example: "muster bundle extract kubectl helm k9s --to ~/.local/bin\n" +
			"muster bundle extract crictl && scp crictl HOST:",
		Args: cobra.MinimumNArgs(1),
		RunE: console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	cmd.Flags().StringVar(&o.to, "to", ".", "directory to write to")
	return cmd
}

func (o *bundleExtractOptions) run(ctx context.Context, s console.Streams, names []string) error {
	b, err := o.choice.open(ctx, s)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := extract(s.Out, b, name, o.to, platform{runtime.GOOS, runtime.GOARCH}); err != nil {
			return fmt.Errorf("extract %s: %w", name, err)
		}
	}
	return nil
}

// findArtifact returns the artifact that a user on the computer here means by a name.
func findArtifact(b *bundle.Bundle, name string, here platform) (bundle.Artifact, error) {
	switch name {
	case "kubectl", "helm", "k9s":
		return findLocalClient(b, name, here)
	case "crictl":
		hosts := append(b.Architectures(), "amd64") // a bundle may have nothing but clients
		return findClient(b, name, hosts[0], here)
	case "crictl-arm64":
		return findClient(b, "crictl", "arm64", here)
	}
	a, err := b.Lookup(name)
	if err != nil {
		err = fmt.Errorf("%w. The tools for your computer are kubectl, helm and k9s", err) // the first is no artifact
	}
	return a, err
}

// findLocalClient returns the artifact with a program of clientPages that runs here.
func findLocalClient(b *bundle.Bundle, name string, here platform) (a bundle.Artifact, err error) {
	switch {
	case here.os != "linux":
		return a, fmt.Errorf("bundles have %s for Linux only: install it as %s describes", name, clientPages[name])
	case name == "kubectl":
		a, err = b.Lookup(bundle.NameFor("kubernetes", here.arch))
	default:
		a, err = findClient(b, name, here.arch, here)
	}
	if err != nil {
		return a, fmt.Errorf("%w; or install it as %s describes", err, clientPages[name])
	}
	return a, nil
}

// findClient returns an artifact of the group bundle.Client. If the bundle lacks it, the error
// has the command that builds it.
func findClient(b *bundle.Bundle, name, arch string, here platform) (bundle.Artifact, error) {
	if a, err := b.Lookup(bundle.NameFor(name, arch)); err == nil {
		return a, nil
	}
	command := []string{"muster", "bundle", "build", "--only", name}
	if arch != here.arch || here.os != "linux" {
		command = append(command, "--arch", arch)
	}
	// build refuses the version of an inventory file that needs official release files. Clients
	// are the same for all versions.
	if has := b.Kubernetes(); has != "" && kubernetes.Nearest(has).Version != has {
		command = append(command, "--kubernetes", kubernetes.Nearest(has).Version)
	}
	out, err := filepath.Abs(b.Dir()) // the command runs in another directory
	if err != nil {
		return bundle.Artifact{}, err
	}
	then := "this command again"
	if b.Packed() || here.os != "linux" { // build cannot add to this bundle
		out, then = "clients", "`muster bundle extract "+bundle.NameFor(name, arch)+" --bundle clients`"
	}
	return bundle.Artifact{}, fmt.Errorf("bundle %s has no %s for %s: in muster's source tree on Linux, run `%s`, and then %s",
		b.Dir(), name, arch, cmdline.Quote(append(command, "--out", out)...), then)
}

func extract(out io.Writer, b *bundle.Bundle, name, to string, here platform) error {
	a, err := findArtifact(b, name, here)
	if err != nil {
		return err
	}
	for _, f := range a.Files {
		target := f.Name
		if name == "kubectl" {
			// The multi-call binary is kubectl under that name.
			if f.Name != "kubernetes" && f.Name != "kubectl" {
				continue
			}
			target = "kubectl"
		}
		if err := extractFile(b, f, filepath.Join(to, target)); err != nil {
			return err
		}
		fmt.Fprintln(out, filepath.Join(to, target))
	}
	return nil
}

func extractFile(b *bundle.Bundle, f bundle.File, path string) error {
	in, err := b.OpenFile(f)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	defer tmp.Close()
	if _, err := io.Copy(tmp, in); err != nil {
		return err
	}
	if err := tmp.Chmod(f.Mode); err != nil {
		return err
	}
	return os.Rename(tmp.Name(), path)
}
