// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

// generator writes one random inventory in both formats. It consists of many small ones, as Ansible is slow to start.
type generator struct {
	*rand.Rand
	ini, yaml strings.Builder
	files     map[string]string
}

func (g *generator) pick(from ...string) string { return from[g.IntN(len(from))] }

// vars returns assignments for the line of a host and for a section, and the same in YAML.
func (g *generator) vars() (line, section, flow string) {
	for _, name := range []string{"a", "b", "ansible_port"} {
		if g.IntN(2) == 0 {
			continue
		}
		value := strings.ReplaceAll(g.pick(`N`, `vN`, `"two N"`, `"x#N"`, `k=N`, `True`, `10.0.0.N`, `["p", N]`, `{"kN": 1}`, `"{{ vN }}"`), "N", fmt.Sprint(g.IntN(99)))
		line += g.pick(" ", "\t") + name + "=" + g.pick("'"+value+"'", strconv.Quote(value))
		section += name + g.pick("=", " = ") + value + g.pick("\n", "  \n", " # why\n")
		flow += name + ": " + value + ", "
	}
	return line, section, flow
}

func (g *generator) varsFiles(path string) {
	for _, end := range []string{".yml", ".yaml", "/1.yml", "/2", "/3.bak", "/.4.yml", "/5/6.yaml"} {
		if g.IntN(8) == 0 {
			_, _, flow := g.vars()
			g.files[path+end] = "{" + flow + "}\n"
		}
	}
}

func (g *generator) group(id, name string, below []string) {
	patterns := []string{"@1", "@2", "@3:2222", "@[1:3]", "@[:4:2]", "@[08:10].example:23", "@[a:c]-[1:2]"}
	fmt.Fprintf(&g.ini, "; a group\n[%s]%s\n", name, g.pick("", " # hosts"))
	fmt.Fprintf(&g.yaml, "%s:\n  hosts:\n", name)
	for _, i := range g.Perm(len(patterns))[:g.IntN(4)] {
		pattern := strings.Replace(patterns[i], "@", id, 1)
		line, _, flow := g.vars()
		fmt.Fprintf(&g.ini, "%s%s%s\n", pattern, line, g.pick("", " # a=1", "#b"))
		fmt.Fprintf(&g.yaml, "    %q: {%s}\n", pattern, g.pick(flow, "<<: {"+flow+"}, a: 0"))
	}
	_, section, flow := g.vars()
	if n := g.IntN(8); n < 3 {
		section, flow = fmt.Sprintf("%s%s=%d\n", section, priority, n), fmt.Sprintf("%s%s: %d", flow, priority, n)
	}
	below = slices.DeleteFunc(slices.Clone(below), func(string) bool { return g.IntN(3) > 0 })
	fmt.Fprintf(&g.ini, "[%s:vars]\n%s[%[1]s:children]\n%[3]s\n", name, section, strings.Join(below, "\n"))
	fmt.Fprintf(&g.yaml, "  vars: {%s}\n  children: {%s}\n", flow, strings.Join(below, ", "))
	g.varsFiles("group_vars/" + name)
}

func generate(seed uint64) map[string]string {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), files: map[string]string{}}
	g.ini.WriteString("alone\n10.0.0.[1:2]:24\nfd00::1\n[fd00::2]:25\nh0n1\n[ungrouped:vars]\nc=1\n")
	g.group("top", all, nil)
	for n := range 40 {
		var names []string
		for _, i := range g.Perm(5) {
			names = append(names, fmt.Sprintf("g%d_%d", n, i))
		}
		for _, i := range g.Perm(5) {
			g.group(fmt.Sprintf("h%dn", n), names[i], names[i+1:])
		}
		g.varsFiles(fmt.Sprintf("host_vars/h%dn1", n))
	}
	g.files["hosts.ini"], g.files["hosts.yaml"] = g.ini.String(), g.yaml.String()
	return g.files
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// listed returns the hosts as Ansible reads them.
func listed(t *testing.T, path string) map[string]Host {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), needtest.Program(t, "ansible-inventory"), "--list", "-i", path)
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "LC_ALL=C.UTF-8", "ANSIBLE_INVENTORY_UNPARSED_FAILED=true")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	var list map[string]struct {
		Hosts, Children []string
		Hostvars        map[string]Vars
	}
	must(t, json.Unmarshal(out, &list))
	hosts := map[string]Host{}
	var visit func(way ...string)
	visit = func(way ...string) {
		for _, name := range list[way[0]].Hosts {
			hosts[name] = Host{Name: name, Groups: append(hosts[name].Groups, way...), Vars: list["_meta"].Hostvars[name]}
		}
		for _, child := range list[way[0]].Children {
			visit(append([]string{child}, way...)...)
		}
	}
	visit(all)
	return hosts
}

func TestReadsAsAnsibleDoes(t *testing.T) {
	describe := func(h Host) string {
		vars := Vars{}
		maps.Copy(vars, h.Vars)
		text, err := json.Marshal(vars)
		must(t, err)
		return fmt.Sprintf("%s %s %s", h.Name, slices.Compact(slices.Sorted(slices.Values(h.Groups))), text)
	}
	for seed := range uint64(2) {
		dir, files := t.TempDir(), generate(seed)
		for name, text := range files {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		fromINI, fromYAML := New(), New()
		err := fromINI.ReadINI(files["hosts.ini"])
		must(t, err)
		var doc yaml.Node
		must(t, yaml.Unmarshal([]byte(files["hosts.yaml"]), &doc))
		err = fromYAML.ReadYAML(doc.Content[0])
		must(t, err)
		for name, inv := range map[string]*Inventory{"hosts.ini": fromINI, "hosts.yaml": fromYAML} {
			inv.ReadVars(dir)
			got, err := inv.Hosts()
			must(t, err)
			want := listed(t, filepath.Join(dir, name))
			if len(got) != len(want) || len(want) < 100 {
				t.Errorf("seed %d, %s: %d hosts, and Ansible has %d", seed, name, len(got), len(want))
			}
			for _, h := range got {
				if got, want := describe(h), describe(want[h.Name]); got != want {
					t.Fatalf("seed %d, %s:\n got %s\nwant %s", seed, name, got, want)
				}
			}
		}
	}
}
