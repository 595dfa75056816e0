// SPDX-License-Identifier: Apache-2.0

package dropins_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/runtime/internal/dropins"
)

const (
	registry = "[plugins.'io.containerd.cri.v1.images'.registry]\n"
	muster   = "[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.muster]\n"
)

func settings(texts ...string) inventory.Containerd {
	var c inventory.Containerd
	for _, text := range texts {
		c.DropIns = append(c.DropIns, inventory.Attachment{Path: "a.toml", Text: "version = 3\n" + text})
	}
	return c
}

func TestDropInsKeepEarlierEntries(t *testing.T) {
	for want, c := range map[string]inventory.Containerd{
		"disabled_plugins = ['a', 'b']":                                   settings("disabled_plugins = ['a']", "disabled_plugins = ['b']"),
		"required_plugins = ['a', 'b']":                                   settings("required_plugins = ['a', 'b']", "required_plugins = ['b']"),
		"config_path = '/etc/containerd/muster-certs.d:/etc/own'":         settings(registry + "config_path = '/etc/own'"),
		"pod_annotations = ['a/*', 'muster-project.github.io/shim-mode']": settings(muster + "pod_annotations = ['a/*']"),
	} {
		got, err := dropins.Merge(c)
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("want %s, got %v:\n%s", want, err, got)
		}
	}
}

func TestOtherDropInsStayAsTheyAre(t *testing.T) {
	for _, c := range []inventory.Containerd{
		settings(),
		{Runtimes: map[string]inventory.Runtime{"crun": {Binary: "/usr/bin/crun"}}},
		settings("disabled_plugins = ['a']\n[debug]\nlevel = 'debug'"),
		settings("disabled_plugins = []"),
		settings("disabled_plugins = 7"),
		settings(registry + "config_path = ''"),
		settings(registry + "config_path = '/etc/own:/etc/containerd/muster-certs.d'"),
	} {
		want, err := c.TOML()
		if err != nil {
			t.Fatal(err)
		}
		got, err := dropins.Merge(c)
		if err != nil || string(got) != string(want) {
			t.Errorf("got %v:\n%swant\n%s", err, got, want)
		}
	}
}
