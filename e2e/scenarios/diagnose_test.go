// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// diagnosed breaks the sample's Service, of which muster has to name the cause, and mends it.
func (u *user) diagnosed(t *testing.T) {
	works := func(service string) {
		t.Helper()
		eventually(t, time.Minute, "Service "+service+" works", func() error {
			if r := u.run(t, "muster", "", "diagnose", "service", service); r.code != 0 {
				return errors.New(r.String())
			}
			return nil
		})
	}
	broken := func(fault string) {
		t.Helper()
		eventually(t, time.Minute, "muster names "+fault, func() error {
			r := u.run(t, "muster", "", "diagnose", "service", "hello", "-o", "json")
			var report struct{ Findings []struct{ Fault string } }
			if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || len(report.Findings) != 1 || report.Findings[0].Fault != fault {
				return errors.New(r.String())
			}
			return nil
		})
	}
	for _, service := range []string{"hello", "kubernetes", "kube-system/kube-dns"} {
		works(service)
	}
	u.kubectl(t, "patch", "service", "hello", "-p", `{"spec": {"selector": {"app": "hallo"}}}`)
	broken("selector-matches-none")
	u.kubectl(t, "patch", "service", "hello", "-p", `{"spec": {"selector": {"app": "hello"}}}`)
	works("hello")
	u.on(t, "w-1", "systemctl stop muster-proxier")
	broken("unit-down")
	u.on(t, "w-1", "systemctl start muster-proxier")
	works("hello")
	if r := u.muster(t, "diagnose", "stuck"); !strings.Contains(r.stdout, "Nothing is stuck.") {
		t.Errorf("in a cluster that is well: %s", r)
	}
	pod := u.pods(t, "app=hello")[0].name
	if r := u.muster(t, "netns", pod, "--", "ss", "-ltn"); !strings.Contains(r.stdout, ":8080") {
		t.Errorf("the open ports of %s: %s", pod, r)
	}
	if r := u.muster(t, "diagnose", "service", "kubernetes", "--from", pod, "-o", "json"); !strings.Contains(r.stdout, "from pod default/"+pod) {
		t.Errorf("from %s: %s", pod, r)
	}
}

// stuckNamespace follows what muster says about a namespace that is not deleted. While that becomes overdue,
// it captures the packets of a pod.
func (u *user) stuckNamespace(t *testing.T) {
	u.kubectl(t, "apply", "-f", "testdata/stuck.yaml")
	u.kubectl(t, "delete", "namespace", "left", "--wait=false")
	t.Run("packets are captured", u.captured)

	var said string
	eventually(t, time.Minute, "muster names all causes", func() error {
		said = u.run(t, "muster", "", "diagnose", "stuck", "-o", "json").stdout
		for _, fault := range []string{"api-unavailable", "webhook-unavailable", "finalizer-left"} {
			if !strings.Contains(said, `"`+fault+`"`) {
				return fmt.Errorf("no %s in %s", fault, said)
			}
		}
		return nil
	})
	t.Log(u.run(t, "muster", "", "diagnose", "stuck"))
	u.kubectl(t, "delete", "apiservice/v1.dead.example.org", "validatingwebhookconfiguration/dead")
	u.kubectl(t, "-n", "left", "patch", "configmap", "held", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
	u.kubectl(t, "wait", "--for=delete", "namespace/left", "--timeout=5m")
	u.muster(t, "diagnose", "stuck")
}

func (u *user) captured(t *testing.T) {
	p := u.pods(t, "app=hello")[0]
	path := filepath.Join(t.TempDir(), "pcap")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := exec.CommandContext(t.Context(), filepath.Join(u.dir, "muster"), "capture", p.name)
	cmd.Env, cmd.Stdout, cmd.Stderr = u.env, file, os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "a request is in the capture", func() error {
		u.on(t, p.node, "curl -sS -m 30 http://"+p.ip+":8080/echo?msg=captured")
		data, err := os.ReadFile(path)
		if err == nil && !bytes.Contains(data, []byte("GET /echo?msg=captured")) {
			err = fmt.Errorf("it has %d other bytes", len(data))
		}
		return err
	})
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}
	eventually(t, 10*time.Second, "the capture ends on the host", func() error {
		if left := u.on(t, p.node, "pgrep -af '[m]uster-node netns' || true"); left != "" {
			return errors.New(left)
		}
		return nil
	})
	defer u.allowPrivileged(t)()
	u.kubectl(t, "run", "on-host", "--image=muster.local/agnhost:2.66.1", `--overrides={"spec": {"hostNetwork": true, "nodeName": "`+p.node+`"}}`, "--", "pause")
	if r := u.run(t, "muster", "", "capture", "on-host"); r.code == 0 || !strings.Contains(r.stderr, "tcpdump") {
		t.Errorf("a pod in the network of its host: %s", r)
	}
}
