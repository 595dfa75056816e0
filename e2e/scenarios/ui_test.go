// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/terminal"
	"github.com/muster-project/muster/internal/testutil/uitest"
)

// webPages opens every page of `muster ui` for a cluster of one machine, types into a shell, and opens pages again
// without an API server and after its return.
func (u *user) webPages(t *testing.T) {
	u.muster(t, "backup", "create")
	c := u.ui(t)
	const of = "cluster=e2e-one"
	pod := u.kubectl(t, "get", "pods", "-o", "jsonpath={.items[0].metadata.name}")
	container := of + "&namespace=default&name=" + pod + "&container=" + u.kubectl(t, "get", "pod", pod, "-o", "jsonpath={.spec.containers[0].name}")

	t.Run("pages", func(t *testing.T) {
		pages := c.Crawl(t)
		pages["service"] = c.Open(t, "service?"+of+"&namespace=default&name=hello")
		pages["log"] = c.Open(t, "log?"+container)
		for kind, want := range map[string]string{
			"": "e2e-one healthy 1 of 1", "overview": "State healthy", "hosts": "cp-1 well Ready passed", "host": "kubelet.service active (running)", "journal": "systemd[1]",
			"etcd": "cp-1 healthy leader", "backups": " restorable ", "certificates": "ca.crt valid", "releases": "in use cp-1", "runs": "muster init",
			"run": "Critical path", "workloads": "coredns kube-system", "pods": pod + " default ready", "pod": "ready 0 Log Shell", "log": "Started HTTP server",
			"services": "on nodes 30080", "service": "used, weight", "events": "Scheduled", "shell": "",
		} {
			text := pages[kind].Text()
			if t.Logf("/%s\n%.4000s", kind, text); pages[kind].Status != 200 || !strings.Contains(text, want) || strings.Contains(pages[kind].HTML, `<div class="note bad"`) {
				t.Errorf("/%s: status %d; want %q, and no error", kind, pages[kind].Status, want)
			}
		}
	})
	t.Run("shell", func(t *testing.T) { u.typeIntoShell(t, c, container, pod) })
	t.Run("without an API server", func(t *testing.T) {
		again := func(path string) string {
			c.Do(t, "POST", c.Base+path, map[string]string{"Origin": c.Origin})
			return c.Open(t, path).Text()
		}
		u.on(t, "cp-1", "systemctl kill --signal=KILL kube-apiserver; systemctl stop kube-apiserver")
		for path, want := range map[string]string{"pods?" + of: "could not be read", "?": "not healthy", "etcd?" + of: "healthy leader", "host?host=cp-1&" + of: "kube-apiserver.service does not run"} {
			if text := again(path); !strings.Contains(text, want) {
				t.Errorf("%s: no %q in\n%s", path, want, text)
			} else {
				t.Logf("%.1500s", text)
			}
		}
		c.Shell(t, container).Await(t, "No shell: find an API server")
		u.on(t, "cp-1", "systemctl start --no-block kube-apiserver")
		eventually(t, 3*time.Minute, "the page has the pods again", func() error {
			if text := again("pods?" + of); !strings.Contains(text, pod) {
				return fmt.Errorf("it has %s", text)
			}
			return nil
		})
	})
}

// ui starts `muster ui`, and uses its link.
func (u *user) ui(t *testing.T) *uitest.Client {
	t.Helper()
	cmd := exec.Command(filepath.Join(u.dir, "muster"), "ui", u.inventory)
	cmd.Env, cmd.Stderr = u.env, t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil {
			t.Errorf("muster ui after Ctrl-C: %v", err)
		}
	})
	link, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return uitest.Login(t, strings.TrimSpace(link))
}

func (u *user) typeIntoShell(t *testing.T, c *uitest.Client, container, pod string) {
	s := c.Shell(t, container)
	s.Await(t, "$ ")
	s.Enter(t, "hostname; busybox stty size")
	s.Await(t, pod+"\n24 80")
	s.Send(t, terminal.Input{Columns: 120, Rows: 40})
	s.Enter(t, "while :; do busybox stty size; sleep 1; done")
	s.Await(t, "40 120")
	s.Send(t, terminal.Input{Key: "c", Ctrl: true})
	s.Await(t, "^C")
	s.Enter(t, "exit 3")
	s.Await(t, "exit code 3.")

	left := c.Shell(t, container)
	left.Await(t, "$ ")
	left.Enter(t, "echo wait$((1+1)); sleep 4711")
	left.Await(t, "wait2")
	left.Close()
	eventually(t, 40*time.Second, "the shell ends with its page", func() error {
		if found := u.on(t, "cp-1", "pgrep -af 'sleep 471[1]|kubectl .* exe[c]|^sh$' || true"); found != "" {
			return fmt.Errorf("there is still %s", found)
		}
		return nil
	})
}
