// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/yamlerror"
)

// Chart is a release of Helm. It has one of Archive and Chart.
type Chart struct {
	Name      string     `yaml:"name"`
	Namespace string     `yaml:"namespace"`
	Archive   Attachment `yaml:"archive,omitempty"`
	// Chart is a name in Repository, or an oci:// reference. A control plane downloads it.
	Chart      string        `yaml:"chart,omitempty"`
	Repository string        `yaml:"repository,omitempty"`
	Version    string        `yaml:"version,omitempty"`
	Values     []Attachment  `yaml:"values,omitempty"` // later ones take precedence
	Timeout    time.Duration `yaml:"timeout"`
	// Manifests are applied when the release is ready, so they may have its kinds.
	Manifests []Attachment `yaml:"manifests,omitempty"`
	// Wait is false if Helm runs the hooks without waiting for the pods. Nil means true.
	Wait *bool `yaml:"wait,omitempty"`
}

// Release returns the namespace and the name, with a slash between them.
func (c Chart) Release() string { return c.Namespace + "/" + c.Name }

// maxReleaseName is the limit of Helm (pkg/chart/v2/util, ValidateReleaseName).
const maxReleaseName = 53

var (
	chartName    = regexp.MustCompile(`^(\w[\w.-]*|oci://[^@/\s]+/\S+)$`)
	chartVersion = regexp.MustCompile(`^v?\d+\.\d+\.\d+([-+][\w.+-]+)?$`)
	chartServer  = regexp.MustCompile(`^https?://[^@/\s]+(/\S*)?$`)
)

func (r *reader) charts(v value) (all []Chart) {
	r.list(v, func(v value) {
		c := r.chart(v)
		remote := c.Chart + c.Repository + c.Version
		switch {
		case !r.clean(v.path):
		case len(c.Name) > maxReleaseName:
			r.fault(v.path, "", "the name of a release has at most %d characters", maxReleaseName)
		case slices.ContainsFunc(all, func(o Chart) bool { return o.Release() == c.Release() }):
			r.fault(v.path, "remove one", "the release %s is given twice", c.Release())
		case c.Archive.Path != "" && remote == "":
		case c.Archive.Path != "", c.Chart == "", c.Version == "", strings.HasPrefix(c.Chart, "oci://") != (c.Repository == ""):
			r.fault(v.path, "write archive; or chart, repository and version; or an oci:// chart and version", "the source of the chart is incomplete or ambiguous")
		}
		all = append(all, c)
	})
	return all
}

func (r *reader) chart(v value) Chart {
	c := Chart{Namespace: "default", Timeout: 10 * time.Minute}
	matching := func(to *string, form *regexp.Regexp, problem, hint string) func(value) {
		return func(v value) {
			if *to = r.text(v); *to != "" && !form.MatchString(*to) {
				r.fault(v.path, hint, "%s", problem) // without the value, which may have a password
			}
		}
	}
	r.mapping(v, map[string]func(value){
		"name":       func(v value) { c.Name = r.dnsName(v) },
		"namespace":  func(v value) { c.Namespace = r.label(v) },
		"archive":    func(v value) { c.Archive = r.rawAttachment(v, chartArchive) },
		"chart":      matching(&c.Chart, chartName, "invalid chart name", "write it as cilium or oci://registry.example.org/cilium; for a file, use the key archive"),
		"repository": matching(&c.Repository, chartServer, "invalid repository URL", "write it as https://charts.example.org; credentials belong under registries"),
		"version":    matching(&c.Version, chartVersion, "invalid chart version", "write an exact one, such as 1.2.3"),
		"timeout":    func(v value) { c.Timeout = r.seconds(v) },
		"manifests":  func(v value) { c.Manifests = r.manifests(v) },
		"wait": func(v value) {
			if wait, ok := r.boolean(v); ok && !wait {
				c.Wait = &wait
			}
		},
		"values": func(v value) {
			if follow(v.node).Kind == yaml.MappingNode {
				r.fault(v.path, "move them into a file, and write [values.yaml]", "expected a list of files, not inline values")
				return
			}
			c.Values = r.attachments(v, chartValues)
		},
	})
	r.require(v.path, "name")
	return c
}

// chartArchive returns why a file is no chart. Helm checks its content.
func chartArchive(data []byte) (problem, hint string) {
	const want, limit = "write the path of a file from `helm package` or `helm pull`", 100 << 20 // that of Helm
	unpacked, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return "is not a chart archive: " + err.Error(), want
	}
	problem = "has no Chart.yaml"
	for files := tar.NewReader(io.LimitReader(unpacked, limit)); ; {
		file, err := files.Next()
		if errors.Is(err, io.EOF) {
			return problem, want
		} else if err != nil {
			return "is damaged, or unpacks to more than 100 MiB: " + err.Error(), want
		}
		if is, _ := path.Match("*/Chart.yaml", file.Name); is {
			problem = ""
		}
	}
}

func chartValues(text []byte) (problem, hint string) {
	if problem := pastedProblem(text); problem != "" {
		return problem, useSpace
	}
	if err := yaml.Unmarshal(text, new(map[string]yaml.Node)); err != nil {
		return "is not a YAML mapping: " + strings.Join(strings.Fields(yamlerror.Locate(text, err).Error()), " "), ""
	}
	return "", ""
}

// AllManifests returns Settings.Manifests, and those of the charts.
func (s Settings) AllManifests() []Attachment {
	all := slices.Clone(s.Manifests)
	for _, c := range s.Charts {
		all = append(all, c.Manifests...)
	}
	return all
}
