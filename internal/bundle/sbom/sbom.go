// SPDX-License-Identifier: Apache-2.0

// Package sbom writes the software bill of materials of a release: each program and image,
// with its licence, and the Go modules that are linked into it. The format is CycloneDX,
// which scanners for known vulnerabilities read.
package sbom

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/CycloneDX/cyclonedx-go"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/goprogram"
)

// Write writes the bill of a bundle and of the programs of muster at the given paths. The
// same content gives the same bytes: there is neither a time nor a serial number.
func Write(out io.Writer, version string, b *bundle.Bundle, programs []string) error {
	s := bill{components: map[string]cyclonedx.Component{}, parts: map[string][]string{}}
	for _, path := range programs {
		if err := s.program(path, version); err != nil {
			return fmt.Errorf("list the modules of %s: %w", path, err)
		}
	}
	for _, a := range b.Artifacts() {
		if err := s.artifact(b, a); err != nil {
			return fmt.Errorf("list the modules of %s: %w", a.Name, err)
		}
	}
	return s.write(out, version)
}

// bill is a bill of materials that is being collected.
type bill struct {
	components map[string]cyclonedx.Component // by reference
	parts      map[string][]string            // references of the modules in a program or artifact
}

// root is the reference of the release itself.
const root = "muster"

func (s *bill) program(path, version string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	name := filepath.Base(path)
	ref := "program:" + name
	s.components[ref] = cyclonedx.Component{
		BOMRef: ref, Type: cyclonedx.ComponentTypeApplication, Name: name, Version: version,
		Licenses: &cyclonedx.Licenses{{Expression: "Apache-2.0"}}, Hashes: hashes(sum(data)),
	}
	s.link(ref, data)
	return nil
}

func (s *bill) artifact(b *bundle.Bundle, a bundle.Artifact) error {
	kind := cyclonedx.ComponentTypeApplication
	if a.Kind == bundle.Image {
		kind = cyclonedx.ComponentTypeContainer
	}
	var files []cyclonedx.Component
	ref := "artifact:" + a.Name
	for _, f := range a.Files {
		files = append(files, cyclonedx.Component{Type: cyclonedx.ComponentTypeFile, Name: f.Name, Hashes: hashes(f.SHA256)})
		data, err := read(b, f)
		if err != nil {
			return err
		}
		programs := [][]byte{data}
		if a.Kind == bundle.Image {
			if programs, err = programsOf(data); err != nil {
				return err
			}
		}
		for _, p := range programs {
			s.link(ref, p)
		}
	}
	s.components[ref] = cyclonedx.Component{
		BOMRef: ref, Type: kind, Name: a.Name, Version: a.Version, Components: &files,
		Description: strings.TrimSuffix("from "+a.Module+", built with "+a.Toolchain, ", built with "),
		Licenses:    &cyclonedx.Licenses{{Expression: a.License}},
	}
	return nil
}

// link adds the Go modules of a program to those of a component. The Go linker has written
// them into the program; programs in C have none.
func (s *bill) link(ref string, program []byte) {
	info, err := buildinfo.Read(bytes.NewReader(program))
	if err != nil {
		return
	}
	s.add(ref, "stdlib", strings.TrimPrefix(info.GoVersion, "go"))
	for _, dep := range info.Deps {
		m := goprogram.Built(*dep)
		s.add(ref, m.Path, m.Version)
	}
}

func (s *bill) add(to, path, version string) {
	// The format of package URLs: github.com/package-url/purl-spec, golang.
	url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	s.components[url] = cyclonedx.Component{
		BOMRef: url, Type: cyclonedx.ComponentTypeLibrary, Name: path, Version: version, PackageURL: url,
	}
	if !slices.Contains(s.parts[to], url) {
		s.parts[to] = append(s.parts[to], url)
	}
}

func (s *bill) write(out io.Writer, version string) error {
	bom := cyclonedx.NewBOM()
	bom.Metadata = &cyclonedx.Metadata{Component: &cyclonedx.Component{
		BOMRef: root, Type: cyclonedx.ComponentTypeApplication, Name: "muster", Version: version,
	}}
	components := slices.SortedFunc(maps.Values(s.components), func(x, y cyclonedx.Component) int { return cmp.Compare(x.BOMRef, y.BOMRef) })
	bom.Components = &components
	top := []string{}
	var dependencies []cyclonedx.Dependency
	for _, c := range components {
		if c.Type == cyclonedx.ComponentTypeLibrary {
			continue
		}
		top = append(top, c.BOMRef)
		parts := slices.Sorted(slices.Values(s.parts[c.BOMRef]))
		dependencies = append(dependencies, cyclonedx.Dependency{Ref: c.BOMRef, Dependencies: &parts})
	}
	dependencies = append(dependencies, cyclonedx.Dependency{Ref: root, Dependencies: &top})
	bom.Dependencies = &dependencies
	encoder := cyclonedx.NewBOMEncoder(out, cyclonedx.BOMFileFormatJSON)
	encoder.SetPretty(true)
	if err := encoder.Encode(bom); err != nil {
		return fmt.Errorf("write the bill of materials: %w", err)
	}
	return nil
}

func hashes(sha256 string) *[]cyclonedx.Hash {
	return &[]cyclonedx.Hash{{Algorithm: cyclonedx.HashAlgoSHA256, Value: sha256}}
}
