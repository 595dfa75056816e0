// SPDX-License-Identifier: Apache-2.0

package schema_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/inventoryfile/schema"
	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

func resolved(t *testing.T) *jsonschema.Resolved {
	t.Helper()
	text, err := schema.JSON()
	if err != nil {
		t.Fatal(err)
	}
	var s jsonschema.Schema
	if err := json.Unmarshal(text, &s); err != nil {
		t.Fatal(err)
	}
	r, err := s.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func decode(t *testing.T, text string) any {
	t.Helper()
	var v any
	if err := yaml.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return v
}

// Every inventory that Parse accepts fits the schema, and so does its normal form.
func TestInventoriesFitTheSchema(t *testing.T) {
	paths, err := filepath.Glob("../../../inventory/testdata/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	s, valid := resolved(t), 0
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		inv, err := inventory.Parse(strings.NewReader(string(text)))
		if err != nil {
			continue
		}
		valid++
		for _, form := range []string{string(text), string(inventory.Marshal(inv))} {
			if err := s.Validate(decode(t, form)); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
	if valid < 20 {
		t.Errorf("only %d inventories", valid)
	}
}

// The examples of the documentation fit it, too.
func TestExamplesFitTheSchema(t *testing.T) {
	s, found := resolved(t), 0
	pages, _ := filepath.Glob("../../../docs/*.md") // the pattern is valid
	// Objects of the API, Helm values, annotations and user data are no inventories.
	foreign := regexp.MustCompile(`(?m)^(kind|kubeProxyReplacement|prometheus.io/scrape|runcmd):`)
	for _, doc := range append(pages, "../../../README.md") {
		text, err := os.ReadFile(doc)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range regexp.MustCompile("(?ms)^```yaml\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
			if foreign.MatchString(block[1]) {
				continue
			}
			found++
			if err := s.Validate(decode(t, block[1])); err != nil {
				t.Errorf("%s: %v in\n%s", doc, err, block[1])
			}
		}
	}
	if found < 5 {
		t.Errorf("only %d examples", found)
	}
}

func TestFaultsDoNotFit(t *testing.T) {
	s := resolved(t)
	for _, text := range []string{
		"clustr: x", "network: {cni: calico}", "hosts: [{name: a, roles: [master]}]", "hosts: {}", "ssh: {port: x}", "kubelet: {maxPod: 1}", "kubelet: {maxPods: many}",
		"kubelet: {cgroupDriver: systemd}", "addons: [metric-server]", "addons: {logs: {retain: 3d}}", "podEvictionTimeout: 5", "ssh: {bastion: {bastion: {hots: x}}}",
	} {
		if s.Validate(decode(t, text)) == nil {
			t.Errorf("%s fits", text)
		}
	}
}

// TestDocumentation writes docs/inventory-keys.md.
func TestDocumentation(t *testing.T) {
	var doc strings.Builder
	doc.WriteString("# All keys of the inventory file\n\n[The inventory file](inventory.md) explains the keys with examples. " +
		"`muster inventory schema` prints the same keys as a JSON schema for editors.\n\n" +
		"In the column for the value, \"list: text\" means a list of strings, and \"mapping: value\" means a mapping from names that you choose to strings, numbers or booleans.\n")
	all := schema.Keys()
	done := make(map[string]bool)
	var write func(path, name string)
	write = func(path, name string) {
		if done[name] || len(all[name]) == 0 || strings.HasPrefix(name, "addons.") { // docs/addons.md has their options
			return
		}
		done[name] = true
		if path != "" {
			fmt.Fprintf(&doc, "\n## %s\n", path)
		}
		doc.WriteString("\n| key | value | default | meaning |\n|---|---|---|---|\n")
		for _, k := range all[name] {
			value := k.Default
			if value != "" {
				value = "`" + value + "`"
			}
			fmt.Fprintf(&doc, "| `%s` | %s | %s | %s |\n", k.Name, text(k.Value), value, k.About)
		}
		for _, k := range all[name] {
			for _, below := range sections(k.Value) {
				write(strings.TrimPrefix(path+"."+k.Name, "."), below)
			}
		}
	}
	write("", schema.File)
	golden.Equal(t, "../../../../docs/inventory-keys.md", []byte(doc.String()))
}

// sections returns the sections that a value may be, or have.
func sections(v shape.Value) []string {
	if v.Kind == shape.Section {
		return []string{v.Name}
	}
	var all []string
	for _, item := range v.Items {
		all = append(all, sections(item)...)
	}
	return all
}

func text(v shape.Value) string {
	var items []string
	for _, item := range v.Items {
		if s := text(item); !slices.Contains(items, s) && item.Kind != shape.Nothing {
			items = append(items, s)
		}
	}
	some := strings.Join(items, " or ")
	switch v.Kind {
	case shape.Word:
		return "`" + strings.Join(v.Words, "`, `") + "`"
	case shape.Section, shape.Settings:
		return "mapping"
	case shape.Either:
		return some
	case shape.List:
		return "list: " + some
	case shape.Mapping:
		return "mapping: " + some
	}
	return string(v.Kind)
}
