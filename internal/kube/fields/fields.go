// SPDX-License-Identifier: Apache-2.0

// Package fields has the fields of the configuration files of the kubelet and the scheduler, for each minor
// release of Kubernetes. Its YAML files are written from the Go types of the release by the test of
// internal/bundle/modules/kubernetes/fields: importing these types would slow down the start of muster.
package fields

import (
	"embed"
	"fmt"
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

//go:embed *.yaml
var files embed.FS

// Types of single values. Any is also a mapping or a list.
const (
	Text     = "text"
	Bool     = "bool"
	Whole    = "whole" // number
	Number   = "number"
	Duration = "duration"
	Any      = "any"
)

// Each is the only key of a mapping that may have all keys.
const Each = "*"

// Names of configuration files.
const (
	Kubelet   = "kubelet"   // KubeletConfiguration
	Scheduler = "scheduler" // KubeSchedulerConfiguration
)

// Of returns the fields of a configuration file in a version of Kubernetes, without apiVersion and kind. The
// value of a field is the name of its type, a mapping of fields, or a list with the type of its items.
func Of(config, version string) map[string]any {
	name := config + "-" + strings.TrimSuffix(version, path.Ext(version)) + ".yaml" // retired versions keep their files
	data, err := files.ReadFile(name)
	if err != nil {
		name = config + "-" + kubernetes.Nearest(version).Minor() + ".yaml"
		data, err = files.ReadFile(name)
	}
	all := make(map[string]any)
	if err == nil {
		err = yaml.Unmarshal(data, &all)
	}
	if err != nil {
		panic(fmt.Sprintf("fields: %s: %v", name, err)) // TestReleases reads all of them
	}
	return all
}
