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
	Name      string
	Namespace string
	Archive   Attachment
	// Chart is a name in Repository, or an oci:// reference. A control plane downloads it.
	Chart      string
	Repository string
	Version    string
	Values     []Attachment // later ones take precedence
	Timeout    time.Duration
	// Manifests are applied when the release is ready, so they may have its kinds.
	Manifests []Attachment
	// Wait is false if Helm runs the hooks without waiting for the pods. Nil means true.
	Wait *bool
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

func (c *Chart) keys() []key {
	return []key{
		{"name", field(&c.Name, (*reader).dnsName), "", "name of the release; required"},
		{"namespace", field(&c.Namespace, (*reader).label), "default", "namespace of the release, which is created if it does not exist"},
		{"archive", attachedRaw(&c.Archive, chartArchive), "", "file from `helm pull` or `helm package`"},
		{"chart", matching(&c.Chart, chartName, "invalid chart name", "write it as cilium or oci://registry.example.org/cilium; for a file, use the key archive"), "",
			"instead of archive: a name in the repository, or an oci:// reference"},
		{"repository", matching(&c.Repository, chartServer, "invalid repository URL", "write it as https://charts.example.org; credentials belong under registries"), "",
			"URL from which a control plane downloads the chart"},
		{"version", matching(&c.Version, chartVersion, "invalid chart version", "write an exact one, such as 1.2.3"), "",
			"exact version of the chart; required if chart is set"},
		{"values", field(&c.Values, (*reader).valueFiles), "", "files with values; later ones take precedence"},
		{"timeout", field(&c.Timeout, (*reader).seconds), "10m", "how long Helm waits for the release's pods and hooks"},
		{"manifests", field(&c.Manifests, (*reader).manifests), "", "files or directories of API objects, which are applied when the release is ready"},
		{"wait", optionalFlag(&c.Wait), "true", "whether Helm waits for the pods before it runs the hooks; set it to false if the pods wait for a hook"},
	}
}

func (r *reader) chart(v value) Chart {
	c := Chart{Namespace: "default", Timeout: 10 * time.Minute}
	r.section(v, c.keys())
	r.require(v.path, "name")
	if c.Wait != nil && *c.Wait {
		c.Wait = nil
	}
	return c
}

// matching binds a key whose text has a form. The fault lacks the text, which may have a password.
func matching(to *string, form *regexp.Regexp, problem, hint string) binding {
	return field(to, func(r *reader, v value) string {
		s := r.text(v)
		if s != "" && !form.MatchString(s) {
			r.fault(v.path, hint, "%s", problem)
		}
		return s
	})
}

func (r *reader) valueFiles(v value) []Attachment {
	if follow(v.node).Kind == yaml.MappingNode {
		r.fault(v.path, "move them into a file, and write [values.yaml]", "expected a list of files, not inline values")
		return nil
	}
	return r.attachments(v, chartValues)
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
		return problem, yamlerror.NoBreakHint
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
