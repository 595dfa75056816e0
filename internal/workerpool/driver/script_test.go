// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

func script(t *testing.T, text string) Script {
	s := Script{Path: filepath.Join(t.TempDir(), "driver"), Cluster: "demo", Pool: "batch", User: `a\b`, PublicKey: "ssh-ed25519 AAAA"}
	if err := os.WriteFile(s.Path, []byte("#!/bin/sh\n"+text), 0o700); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDoubtfulListIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		``:                                "invalid output",
		`echo '<html>'`:                   "invalid output",
		`echo '[]'`:                       "invalid output",
		`echo '{"machines": []} {}'`:      "invalid output",
		`echo '{"error": "denied"}'`:      `no list "machines"`,
		`echo '{"machines": null}'`:       `no list "machines"`,
		`echo '{"machines": [{}]}'`:       "invalid name",
		`echo '{"machines": []}'; exit 3`: "exit status 3",
		`echo 'token=sesame' >&2; exit 1`: "token=[masked]",
		`yes`:                             "more than 4 MiB",
		`echo '{"machines": [{"name": "a"}, {"name": "a"}]}'`:         "two machines",
		`echo '{"machines": [{"name": "a", "hostKey": "x"}]}'`:        "hostKey",
		`echo '{"machines": [{"name": "a", "addresses": ["host"]}]}'`: "invalid output",
	} {
		if list, err := script(t, text).List(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v, want the error %q", text, list, err, want)
		}
	}
}

func TestDriverThatHangsIsEnded(t *testing.T) {
	_, err := script(t, "sleep 3600 & wait").run(t.Context(), 50*time.Millisecond, "", "list")
	if err == nil || !strings.Contains(err.Error(), "no result within") {
		t.Error(err)
	}
}

func TestCreateGetsUserData(t *testing.T) {
	s := script(t, `test "$* $MUSTER_CLUSTER $MUSTER_POOL" = "create batch-1 demo batch" && cat >"$0.input"`)
	if err := s.Create(t.Context(), "batch-1"); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(s.Path + ".input")
	var data struct {
		Users []struct {
			Name string
			Keys []string `json:"ssh_authorized_keys"`
		}
	}
	if err := yaml.Unmarshal(text, &data); err != nil || data.Users[0].Name != s.User || data.Users[0].Keys[0] != s.PublicKey+" "+s.Proof("batch-1") {
		t.Errorf("%s: %v", text, err)
	}
}

func TestExampleDrivers(t *testing.T) {
	for example, c := range map[string]struct{ tool, imitation, want string }{
		"libvirt.sh": {"virsh", `case "$*" in
			"list --all --name") printf 'demo.batch.on\ndemo.batch.off\ndemo.other.x\n\n';;
			"list --name") echo demo.batch.on;;
			"domifaddr demo.batch.on") echo ' vnet0   52:54:00:00:00:01   ipv4   10.0.8.5/24';;
			esac`, "[{on [10.0.8.5]  } {off []  }] false"},
		"terraform.sh": {"tofu", `echo '[{"name": "i-1", "addresses": ["10.0.8.5"]}]'`, "[{i-1 [10.0.8.5]  }] true"},
	} {
		with := func(tool string) (List, error) {
			return script(t, c.tool+"() {\n"+tool+"\n}\n. ../../../examples/pools/"+example).List(t.Context())
		}
		if list, err := with(c.imitation); err != nil || fmt.Sprint(list.Machines, list.External) != c.want {
			t.Errorf("%s: %v, %v", example, list, err)
		}
		if list, err := with("return 1"); err == nil {
			t.Errorf("%s hides the failure of %s: %v", example, c.tool, list)
		}
	}
}
