// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/credentials/sops"
	"github.com/muster-project/muster/internal/kube/kustomization"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// lineup collects the steps of manifests and charts in their order.
type lineup struct {
	c        phases.Cluster
	steps    step.List
	accepted manifeststep.ManifestsAccepted
	pruned   manifeststep.ManifestsPruned
	seen     map[manifeststep.Manifest]manifeststep.Manifest // by identity
}

func (l *lineup) identity(o objects.Object) manifeststep.Manifest {
	return manifeststep.Manifest{As: l.c.AsAdmin(), APIVersion: o.APIVersion, Kind: o.Kind, Namespace: cmp.Or(o.Namespace, "default"), Name: o.Name}
}

// grows reports whether more nodes may join while the workloads start.
func (l *lineup) grows() bool {
	return len(l.c.Pools) > 0 || slices.ContainsFunc(l.c.Hosts, func(h inventory.Host) bool {
		f, asked := l.c.Facts[h.Name]
		return asked && h.IsNode() && !f.KubeletRuns
	})
}

// plain returns the text of a file, decrypted if necessary. It returns "" after it has recorded why that has failed.
func (l *lineup) plain(name, text string) string {
	if !sops.Encrypted(text) {
		return text
	}
	plain, err := "", errors.New("it is encrypted with sops")
	if l.c.Decrypt != nil && l.accepted.Unreadable == "" {
		plain, err = l.c.Decrypt(text)
	}
	if err != nil {
		l.accepted.Unreadable = cmp.Or(l.accepted.Unreadable, name+": "+err.Error())
	}
	return plain
}

// plainManifest is plain for a file of objects. Plans show the content of all other kinds than Secrets, and an error of the parser may quote a value.
func (l *lineup) plainManifest(name, written string) (string, error) {
	text := l.plain(name, written)
	if text == written {
		return text, nil
	}
	if _, err := objects.Parse(text); err != nil || slices.ContainsFunc(sops.Kinds(written, text), func(kind string) bool { return kind != "Secret" }) {
		return "", fmt.Errorf("%s: it has encrypted values outside of a valid Secret: move the other objects into a file that is not encrypted", name)
	}
	return text, nil
}

// kustomized returns the objects of a kustomization, or none after it has recorded why they cannot be read.
func (l *lineup) kustomized(file inventory.Attachment) ([]objects.Object, error) {
	files, err := kustomization.Unpack(file.Text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file.Path, err)
	}
	decrypted := false
	for _, name := range slices.Sorted(maps.Keys(files.Content)) {
		decrypted = decrypted || sops.Encrypted(files.Content[name])
		if files.Content[name], err = l.plainManifest(name, files.Content[name]); err != nil {
			return nil, err
		}
	}
	text, err := "", errors.New("it is a kustomization")
	if l.c.Kustomize != nil && l.accepted.Unreadable == "" {
		if text, err = l.c.Kustomize(files); err != nil && decrypted {
			err = errors.New("the kustomization is invalid, and the error may contain decrypted values: run `kubectl kustomize` with the directory")
		}
	}
	if err != nil { // which must not stop a restore
		l.accepted.Unreadable = cmp.Or(l.accepted.Unreadable, file.Path+": "+err.Error())
	}
	return objects.Parse(text)
}

// objectsOf returns the objects of a file or a kustomization in their order, or those of a directory with its definitions and namespaces first.
func (l *lineup) objectsOf(file inventory.Attachment) ([]objects.Object, error) {
	if kustomization.IsPacked(file.Text) {
		return l.kustomized(file)
	}
	var first, rest []objects.Object
	for _, part := range textfile.Split(file.Text) {
		name := path.Join(file.Path, part.Name)
		text, err := l.plainManifest(name, part.Text)
		if err != nil {
			return nil, err
		}
		all, err := objects.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, o := range all {
			if part.Name != "" && (o.Kind == "CustomResourceDefinition" || o.Kind == "Namespace") {
				first = append(first, o)
			} else {
				rest = append(rest, o)
			}
		}
	}
	return append(first, rest...), nil
}

// addFiles waits for the workloads of each file after the last file that they need.
func (l *lineup) addFiles(files []inventory.Attachment) (err error) {
	contents := make([][]objects.Object, len(files))
	for i, file := range files {
		if contents[i], err = l.objectsOf(file); err != nil {
			return err
		}
	}
	waits := make([]step.List, len(files))
	for i, file := range files {
		ready := manifeststep.ManifestsReady{As: l.c.AsAdmin(), File: path.Base(file.Path), Timeout: workloadTimeout, Grows: l.grows()}
		for _, o := range contents[i] {
			id := l.identity(o)
			m := id
			m.Namespace, m.File, m.YAML = o.Namespace, ready.File, o.YAML
			if earlier, twice := l.seen[id]; twice && earlier.YAML != m.YAML {
				return fmt.Errorf("%s has the %s, which %s has with other content: remove one", file.Path, m, earlier.File)
			}
			l.seen[id] = m
			l.steps = append(l.c.Admit(l.steps, o), m)
			l.accepted.Objects = append(l.accepted.Objects, m)
			ready.Objects = append(ready.Objects, id)
		}
		last := i + lastNeeded(contents[i:])
		waits[last] = append(waits[last], ready)
		l.steps = append(l.steps, waits[i]...)
		l.pruned.Objects = append(l.pruned.Objects, ready.Objects...)
	}
	return nil
}

func (l *lineup) addChart(chart inventory.Chart) {
	s := manifeststep.Chart{As: l.c.AsAdmin(), Name: chart.Name, Namespace: chart.Namespace, Timeout: chart.Timeout, NoWait: chart.Wait != nil && !*chart.Wait}
	s.Grows = l.grows()
	s.LabelNamespaces = l.c.PodSecurity.LabelsNamespaces()
	if proxy := l.c.Proxy; chart.Chart == "" {
		s.Archive = []byte(chart.Archive.Text)
	} else {
		s.Source = []string{chart.Chart, "--repo=" + chart.Repository, "--version=" + chart.Version}
		s.Env = []string{"HTTP_PROXY=" + proxy.HTTP, "HTTPS_PROXY=" + proxy.HTTPS, "NO_PROXY=" + strings.Join(proxy.Except, ",")}
		if source, err := url.Parse(cmp.Or(chart.Repository, chart.Chart)); err == nil {
			server := l.c.Registries.Server(source.Host)
			s.CA, s.User, s.Password = server.CA.Text, server.User, server.Password.Text
		}
	}
	for _, file := range chart.Values {
		text := l.plain(file.Path, file.Text)
		if text != file.Text {
			s.Decrypted = append(s.Decrypted, len(s.Values))
		}
		s.Values = append(s.Values, secret.Text(text))
	}
	l.steps = append(l.steps, s)
	l.accepted.Charts = append(l.accepted.Charts, s)
	l.pruned.Releases = append(l.pruned.Releases, chart.Release())
}
