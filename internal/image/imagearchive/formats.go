// SPDX-License-Identifier: Apache-2.0

package imagearchive

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Names of the OCI image specification, of Docker and of containerd.
const (
	layoutFile = "oci-layout"
	indexFile  = "index.json"
	dockerFile = "manifest.json"
	blobsDir   = "blobs/sha256/"

	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar"

	containerdName = "io.containerd.image.name"
	ociName        = "org.opencontainers.image.ref.name"
	referrerOf     = "io.containerd.manifest.subject"
)

// Descriptor refers to content.
type Descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Platform    *Platform         `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Platform is what an image runs on.
type Platform struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant,omitempty"`
}

// Matches reports whether all Linux hosts with an architecture can run the platform. For these,
// `ctr images import --platform linux/ARCH` needs the content.
func (p Platform) Matches(arch string) bool {
	baseline := map[string]string{"amd64": "v1", "arm64": "v8"}[arch]
	return p.OS == "linux" && p.Architecture == arch && (p.Variant == "" || p.Variant == baseline)
}

// Document is an index, or the manifest of an image.
type Document struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType,omitempty"`
	Manifests     []Descriptor `json:"manifests,omitempty"`
	Config        Descriptor   `json:"config,omitzero"`
	Layers        []Descriptor `json:"layers,omitempty"`

	Annotations map[string]string `json:"annotations,omitempty"`
}

// config is the configuration of an image.
type config struct {
	Platform
	RootFS struct {
		DiffIDs []string `json:"diff_ids"`
	}
}

// Normalize returns the name under which containerd's CRI looks for the image of a pod: with a registry, and with
// either a tag or a digest (github.com/distribution/reference, ParseDockerRef).
func Normalize(name string) string {
	name, digest, hasDigest := strings.Cut(name, "@")
	registry, rest, hasSlash := strings.Cut(name, "/")
	switch {
	case !hasSlash, registry != "localhost" && !strings.ContainsAny(registry, ".:") && strings.ToLower(registry) == registry:
		registry, rest = "docker.io", name
	case registry == "index.docker.io":
		registry = "docker.io"
	}
	if registry == "docker.io" && !strings.Contains(rest, "/") {
		rest = "library/" + rest
	}
	repository, tag, _ := strings.Cut(rest, ":")
	if hasDigest {
		return registry + "/" + repository + "@" + digest
	}
	return registry + "/" + repository + ":" + cmp.Or(tag, "latest")
}

func decode[T config | Document | []dockerImage](a *Archive, digest, what string) (parsed T, err error) {
	text, found := a.documents[digest]
	if !found {
		return parsed, fmt.Errorf("%s is missing, or is not JSON", what)
	}
	if err := json.Unmarshal(text, &parsed); err != nil {
		return parsed, fmt.Errorf("%s: %w", what, err)
	}
	return parsed, nil
}

// listed is an image with the name that the archive has for it, which may be only a tag, or empty.
type listed struct {
	name   string
	target Descriptor
	// generated is set for a manifest that the archive lacks. Its digest is not that of a registry, and so is no name.
	generated bool
}

func (a *Archive) list() ([]listed, error) {
	_, isLayout := a.entries[layoutFile]
	_, isDocker := a.entries[dockerFile]
	switch {
	case isLayout:
		return a.listLayout()
	case isDocker:
		return a.listDocker()
	}
	return nil, errors.New("it has neither an OCI layout nor the manifest.json of `docker save`")
}

func (a *Archive) listLayout() (all []listed, err error) {
	index, err := decode[Document](a, a.file(indexFile).digest, indexFile)
	for _, d := range index.Manifests {
		if d.Annotations[referrerOf] == "" { // which is a signature or an attestation
			all = append(all, listed{name: NameOf(d.Annotations), target: d})
		}
	}
	return all, err
}

// dockerImage is an item of manifest.json.
type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (a *Archive) listDocker() (all []listed, err error) {
	images, err := decode[[]dockerImage](a, a.file(dockerFile).digest, dockerFile)
	if err != nil {
		return nil, err
	}
	for _, i := range images {
		manifest, err := a.dockerManifest(i)
		if err != nil {
			return nil, err
		}
		d, err := a.generate(manifestType, manifest)
		if err != nil {
			return nil, err
		}
		if len(i.RepoTags) == 0 {
			i.RepoTags = []string{""}
		}
		for _, tag := range i.RepoTags {
			all = append(all, listed{tag, d, true})
		}
	}
	return all, nil
}

// generate adds a manifest or an index to the content.
func (a *Archive) generate(mediaType string, doc Document) (Descriptor, error) {
	text, err := json.Marshal(doc)
	d := Descriptor{MediaType: mediaType, Digest: digestOf(text), Size: int64(len(text))}
	a.documents[d.Digest], a.sizes[d.Digest] = text, d.Size
	return d, err
}

// dockerManifest compares the configuration with the digest in its name, and the layers with the digests in the configuration.
func (a *Archive) dockerManifest(i dockerImage) (Document, error) {
	digest := a.file(i.Config).digest
	c, err := decode[config](a, digest, i.Config)
	if err != nil {
		return Document{}, err
	}
	named := strings.TrimPrefix(strings.TrimSuffix(path.Base(i.Config), ".json"), "sha256:")
	if isHex(named) && digest != "sha256:"+named {
		return Document{}, fmt.Errorf("%s does not match its checksum", i.Config)
	}
	if len(i.Layers) != len(c.RootFS.DiffIDs) {
		return Document{}, fmt.Errorf("%s lists %d layers, and %s lists %d", dockerFile, len(i.Layers), i.Config, len(c.RootFS.DiffIDs))
	}
	m := Document{SchemaVersion: 2, MediaType: manifestType, Config: Descriptor{MediaType: configType, Digest: digest, Size: a.sizes[digest]}}
	for n, name := range i.Layers {
		e := a.file(name)
		if cmp.Or(e.unpacked, e.digest) != c.RootFS.DiffIDs[n] {
			return Document{}, fmt.Errorf("the layer %s is missing, or does not match its checksum", name)
		}
		layer := Descriptor{MediaType: layerType, Digest: e.digest, Size: a.sizes[e.digest]}
		if e.unpacked != "" {
			layer.MediaType += "+gzip"
		}
		m.Layers = append(m.Layers, layer)
	}
	return m, nil
}

// validName has the characters of a name. Hosts pass names as arguments, and store them one a line.
var validName = regexp.MustCompile(`^[\w\[][\w.:/@\[\]-]*$`)

// add records an image under its names. An index may list architectures that were not saved, but one has to be complete.
func (a *Archive) add(d Descriptor, names []string) error {
	needs := map[string][]string{}
	var incomplete error
	for _, arch := range []string{"amd64", "arm64"} {
		digests, runs, err := a.content(d, arch, 0)
		incomplete = cmp.Or(incomplete, err)
		if runs {
			needs[arch] = digests
		}
	}
	if len(needs) == 0 && incomplete != nil {
		return fmt.Errorf("%s: %w", names[0], incomplete)
	}
	target := Descriptor{MediaType: d.MediaType, Digest: d.Digest, Size: d.Size}
	for _, name := range names {
		if !validName.MatchString(name) {
			return fmt.Errorf("%q is not the name of an image", name)
		}
		if !slices.ContainsFunc(a.images, func(i image) bool { return i.name == name && i.target.Digest == d.Digest }) {
			a.images = append(a.images, image{name, target, needs})
		}
	}
	return nil
}

// maxDepth is how deeply indexes may be nested.
const maxDepth = 4

// content returns the digests that containerd needs to import an image, and reports whether it runs on the architecture.
func (a *Archive) content(d Descriptor, arch string, depth int) (digests []string, runs bool, err error) {
	if depth > maxDepth {
		return nil, false, errors.New("its indexes are nested too deeply")
	}
	doc, err := decode[Document](a, d.Digest, "the manifest "+d.Digest)
	if err != nil {
		return nil, false, err
	}
	parts := []Descriptor{d}
	if doc.Config.Digest != "" {
		c, err := decode[config](a, doc.Config.Digest, "the configuration "+doc.Config.Digest)
		if err != nil {
			return nil, false, err
		}
		runs = c.Matches(arch) || depth > 0 && d.Platform != nil // containerd believes an index
		parts = slices.Concat(parts, []Descriptor{doc.Config}, doc.Layers)
	}
	for _, part := range parts {
		if size, found := a.sizes[part.Digest]; !found || size != part.Size {
			return nil, false, fmt.Errorf("%s is missing, or does not have %d bytes", part.Digest, part.Size)
		}
		digests = append(digests, part.Digest)
	}
	for _, child := range doc.Manifests {
		if child.Platform != nil && !child.Platform.Matches(arch) {
			continue
		}
		below, childRuns, err := a.content(child, arch, depth+1)
		if err != nil {
			return nil, false, err
		}
		digests = append(digests, below...)
		runs = runs || childRuns
	}
	return digests, runs, nil
}

// NameOf returns the name in the annotations of an image in an OCI layout. It may be only a tag, or empty.
func NameOf(annotations map[string]string) string {
	return cmp.Or(annotations[containerdName], annotations[ociName])
}
