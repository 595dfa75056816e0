// SPDX-License-Identifier: Apache-2.0

// Package dropins merges the inventory's drop-ins for containerd so that they keep the entries of muster and of each other.
package dropins

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// shimMode is the annotation with which a pod requests a shim of its own, as in containerd.toml.tmpl.
const shimMode = "muster-project.github.io/shim-mode"

// lists are the keys of a drop-in whose entries must not replace earlier ones.
type lists struct {
	Disabled []string `toml:"disabled_plugins,omitempty"`
	Required []string `toml:"required_plugins,omitempty"`
	Plugins  struct {
		Images struct {
			Registry struct {
				ConfigPath string `toml:"config_path,omitempty"`
			} `toml:"registry,omitempty"`
		} `toml:"io.containerd.cri.v1.images,omitempty"`
		Runtime struct {
			Containerd struct {
				Runtimes struct {
					Muster struct {
						PodAnnotations []string `toml:"pod_annotations,omitempty"`
					} `toml:"muster,omitempty"`
				} `toml:"runtimes,omitempty"`
			} `toml:"containerd,omitempty"`
		} `toml:"io.containerd.cri.v1.runtime,omitempty"`
	} `toml:"plugins,omitempty"`
}

// Merge returns the runtimes and all drop-ins as one drop-in.
//
// containerd joins the lists at the top of its files, and replaces the values of a plugin's keys
// (cmd/containerd/server/config/config.go, mergeConfig). Merge joins the former too, and adds muster's entries to the latter.
func Merge(c inventory.Containerd) ([]byte, error) {
	merged, err := c.TOML()
	if err != nil {
		return nil, err
	}
	last, err := parse(string(merged))
	if err != nil {
		return merged, nil // containerd reports a value of the wrong type on the host
	}
	var all lists
	for _, file := range c.DropIns {
		one, err := parse(file.Text)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file.Path, err)
		}
		all.Disabled = union(all.Disabled, one.Disabled...)
		all.Required = union(all.Required, one.Required...)
	}
	// Without this directory the inventory's key registries would have no effect.
	if dirs := last.Plugins.Images.Registry.ConfigPath; dirs != "" && !slices.Contains(filepath.SplitList(dirs), templates.OwnRegistryHosts) {
		all.Plugins.Images.Registry.ConfigPath = templates.OwnRegistryHosts + ":" + dirs
	}
	if own := last.Plugins.Runtime.Containerd.Runtimes.Muster.PodAnnotations; len(own) > 0 {
		all.Plugins.Runtime.Containerd.Runtimes.Muster.PodAnnotations = union(own, shimMode)
	}
	text, err := toml.Marshal(all)
	if err != nil {
		return nil, err
	}
	c.DropIns = append(slices.Clip(c.DropIns), inventory.Attachment{Text: string(text)})
	return c.TOML()
}

func parse(text string) (lists, error) {
	var l lists
	err := toml.Unmarshal([]byte(text), &l)
	return l, err
}

// union appends the entries that a list lacks.
func union(list []string, entries ...string) []string {
	for _, entry := range entries {
		if !slices.Contains(list, entry) {
			list = append(list, entry)
		}
	}
	return list
}
