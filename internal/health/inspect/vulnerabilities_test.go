// SPDX-License-Identifier: Apache-2.0

package inspect_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/goprogram"
	"github.com/muster-project/muster/internal/goprogram/vulnerability/vulnerabilitytest"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/remote"
)

// listed has the programs of hosts, or why there are none.
type listed map[string]any

func (l listed) Run(_ context.Context, host string, argv ...string) ([]byte, error) {
	if strings.Join(argv, " ") != "/opt/muster/bin/muster-node programs" {
		return nil, fmt.Errorf("%s ran %q", host, argv)
	}
	if err, ok := l[host].(error); ok {
		return nil, err
	}
	return json.Marshal(l[host])
}

// bundled are the programs of a bundle.
type bundled map[string]goprogram.Program

func (b bundled) Program(name string) (goprogram.Program, bool, error) {
	p, ok := b[name]
	return p, ok, nil
}

func program(path, version string) goprogram.Program {
	return goprogram.Program{Path: path, Go: "go1.26.8", Modules: []goprogram.Module{{Path: "example.org/program", Version: version}}}
}

func TestVulnerabilities(t *testing.T) {
	const runc, bridge = "/opt/muster/bin/runc", "/opt/cni/bin/bridge"
	database := vulnerabilitytest.Database(t)
	find := func(hosts listed, b bundled, names ...string) inspect.Vulnerabilities {
		t.Helper()
		v, err := inspect.FindVulnerabilities(t.Context(), hosts, b, inspect.Vulnerabilities{Cluster: "demo"}, database, names)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	hosts := listed{
		"w-1": []goprogram.Program{program(runc, "v1.4.1"), program(bridge, "v1.4.1")},
		"w-2": []goprogram.Program{program(runc, "v1.4.1"), program("/opt/cni/bin/other", "v1.4.1")},
		"w-3": []goprogram.Program{program(runc, "v1.4.2")},
		"w-4": &remote.ExitError{Code: 1},
		"w-5": &remote.ExitError{Code: 127},
		"w-6": errors.New("no route to host"),
	}
	v := find(hosts, bundled{"runc": program("runc", "v1.4.2"), "bridge": program("bridge", "v1.4.0")}, "w-1", "w-2", "w-3", "w-4", "w-5", "w-6")
	if len(v.Found) != 1 || v.Found[0].ID != "GO-2026-0001" || v.Found[0].Fixed != "v1.4.2" || v.Database.IsZero() {
		t.Fatalf("got %+v", v)
	}
	want := `[{/opt/cni/bin/bridge [w-1] vulnerable} {/opt/cni/bin/other [w-2] absent} {/opt/muster/bin/runc [w-1 w-2] fixed}]`
	if got := fmt.Sprint(v.Found[0].Programs); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	want = "[{w-4 its muster-node is from an earlier release: run `muster apply`} {w-5 there is no cluster on it} {w-6 no route to host}]"
	if got := fmt.Sprint(v.Unknown); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if v := find(hosts, nil, "w-3"); len(v.Found)+len(v.Unknown) > 0 {
		t.Errorf("a host without vulnerabilities: %+v", v)
	}
}
