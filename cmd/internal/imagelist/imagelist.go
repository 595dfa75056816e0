// SPDX-License-Identifier: Apache-2.0

// Package imagelist finds the container images in the manifests and charts of an inventory, without a cluster.
package imagelist

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/credentials/sops"
	"github.com/muster-project/muster/internal/kube/kustomization/render"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/inventory"
)

// Of returns the images as the objects name them, with repetitions. It renders charts with the helm in $PATH.
func Of(ctx context.Context, inv inventory.Inventory) ([]string, error) {
	files := inv.Settings.AllManifests()
	for _, f := range inv.Network.Manifests {
		files = append(files, inventory.Attachment(f))
	}
	var all []string
	for _, f := range files {
		text, err := render.Attachment(f.Text)
		if err != nil {
			return nil, fmt.Errorf("find the images in %s: %w", f.Path, err)
		}
		for _, part := range textfile.Split(text) {
			found, err := inManifest(part.Text)
			if err != nil {
				return nil, fmt.Errorf("find the images in %s: %w", f.Path, err)
			}
			all = append(all, found...)
		}
	}
	for _, chart := range inv.Settings.Charts {
		found, err := inChart(ctx, chart, inv.Kubernetes)
		if err != nil {
			return nil, fmt.Errorf("find the images of the Helm release %s: %w", chart.Release(), err)
		}
		all = append(all, found...)
	}
	return all, nil
}

func plain(text string) (string, error) {
	if sops.Encrypted(text) {
		return sops.Decrypt(text)
	}
	return text, nil
}

// errHidden replaces an error that may quote a secret.
var errHidden = errors.New("the reason is not shown, as it may contain decrypted values: `muster plan` reports it without them")

func inManifest(written string) ([]string, error) {
	text, err := plain(written)
	if err != nil {
		return nil, err
	}
	parsed, err := objects.Parse(text)
	if err != nil && text != written {
		return nil, errHidden
	}
	var all []string
	for _, o := range parsed {
		found, err := inDocuments(o.YAML)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, err
}

func inChart(ctx context.Context, c inventory.Chart, kubernetes string) ([]string, error) {
	if _, err := exec.LookPath("helm"); err != nil {
		return nil, errors.New("helm is not in $PATH: install it, or on Linux run `muster bundle extract helm --to ~/.local/bin`")
	}
	cmd := exec.CommandContext(ctx, "helm", "template", "--namespace="+c.Namespace, "--kube-version="+kubernetes, "--skip-tests")
	decrypted := false
	for _, file := range c.Values {
		text, err := plain(file.Text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Path, err)
		}
		decrypted = decrypted || text != file.Text
		values, err := pipe(text)
		if err != nil {
			return nil, err
		}
		defer values.Close()
		cmd.Args = append(cmd.Args, fmt.Sprintf("--values=/dev/fd/%d", 3+len(cmd.ExtraFiles)))
		cmd.ExtraFiles = append(cmd.ExtraFiles, values)
	}
	if c.Chart == "" {
		cmd.Args = append(cmd.Args, "--", c.Name, c.Archive.Path)
	} else {
		cmd.Args = append(cmd.Args, "--repo="+c.Repository, "--version="+c.Version, "--", c.Name, c.Chart)
	}
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	switch {
	case err != nil && decrypted:
		return nil, fmt.Errorf("helm template: %w: %w", err, errHidden)
	case err != nil:
		return nil, fmt.Errorf("helm template: %w: %s", err, strings.TrimSpace(messages.String()))
	}
	return inDocuments(string(out))
}

// pipe returns a file with a text that is not on a disk, as it may be decrypted.
func pipe(text string) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	go func() {
		defer w.Close()
		_, _ = w.WriteString(text) // it fails only if helm has ended
	}()
	return r, nil
}

// inDocuments also reads what objects.Parse refuses and Helm installs, such as a key that is there twice.
func inDocuments(text string) ([]string, error) {
	var all []string
	documents := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		if err := documents.Decode(&document); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		for _, object := range document.Content {
			if !slices.Contains([]string{"CustomResourceDefinition", "ConfigMap", "Secret"}, field(object, "kind").Value) {
				all = append(all, below(object)...)
			}
		}
	}
}

// fullName matches the name of an image with a path, and a tag or a digest.
var fullName = regexp.MustCompile(`^[\w.-]+(:\d+)?(/[\w.-]+)+(:[\w.-]+|(:[\w.-]+)?@sha256:[0-9a-f]{64})$`)

// below returns the images of containers and of image volumes at any depth. Custom resources use the key
// image for other purposes too, so elsewhere only a full name counts.
func below(n *yaml.Node) []string {
	var all []string
	for _, key := range []string{"containers", "initContainers"} {
		for _, container := range field(n, key).Content {
			all = append(all, field(container, "image").Value)
		}
	}
	image := field(n, "image")
	all = append(all, field(image, "reference").Value)
	if fullName.MatchString(image.Value) {
		all = append(all, image.Value)
	}
	for _, child := range n.Content {
		all = append(all, below(child)...)
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// field returns the value of a key in a mapping, or an empty node.
func field(n *yaml.Node, key string) *yaml.Node {
	n = follow(n)
	for i := len(n.Content) - 2; n.Kind == yaml.MappingNode && i >= 0; i -= 2 {
		if n.Content[i].Value == key && n.Content[i+1].Tag != "!!null" {
			return follow(n.Content[i+1])
		}
	}
	return new(yaml.Node)
}

func follow(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
