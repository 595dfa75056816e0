// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/cri/critest"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// TestMain lets the test's own program be the network plugin.
func TestMain(m *testing.M) {
	if os.Getenv("CNI_COMMAND") == "" {
		os.Exit(m.Run())
	}
	if err := plugin(); err != nil {
		fmt.Printf(`{"cniVersion": "1.0.0", "code": 999, "msg": %q}`, err)
		os.Exit(1)
	}
}

// plugin brings the namespace's loopback up and calls that the pod's network. It
// notes each call beside itself.
func plugin() error {
	command, id := os.Getenv("CNI_COMMAND"), os.Getenv("CNI_CONTAINERID")
	calls, err := os.OpenFile(filepath.Join(os.Getenv("CNI_PATH"), "calls"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(calls, command, id, os.Getenv("CNI_NETNS") != ""); err != nil || command != "ADD" {
		return err
	}
	if os.Getenv("REFUSE") != "" {
		return errors.New(`"cni0" already has an IP address different from 10.244.0.1/24`)
	}
	if err := loopback(os.Getenv("CNI_NETNS")); err != nil {
		return err
	}
	fmt.Print(`{"cniVersion": "1.0.0", "ips": [{"address": "127.0.0.1/8"}]}`)
	return nil
}

func loopback(ns string) error {
	runtime.LockOSThread()
	f, err := os.Open(ns)
	if err != nil {
		return err
	}
	if err := unix.Setns(int(f.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	s, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(s, unix.SIOCSIFFLAGS, lo)
}

type world struct {
	*steptest.World
	runtime *critest.Runtime
	plugins string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	needtest.Root(t)
	w := &world{World: steptest.New(t), plugins: t.TempDir()}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(self, filepath.Join(w.plugins, "ptp")); err != nil {
		t.Fatal(err)
	}
	// A socket's path has to be short.
	if w.Host.Root, err = os.MkdirTemp("", "pod"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(w.Host.Root) })
	list := `{"cniVersion": "1.0.0", "name": "test", "plugins": [{"type": "ptp"}]}`
	cni, err := json.Marshal(map[string]any{"PluginDirs": []string{w.plugins}, "Networks": []any{
		map[string]any{"IFName": "eth0", "Config": map[string]string{"Name": "test", "Source": list}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	w.runtime = &critest.Runtime{CNI: string(cni)}
	w.runtime.Serve(t, w.Host.Path("/run/containerd/containerd.sock"))
	w.Exec.Programs["ip"] = func(context.Context, io.Reader, []string) (string, error) { return "192.0.2.7 dev eth0\n", nil }
	return w
}

// calls are what the plugin was asked, with the names of pods taken off.
func (w *world) calls(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(w.plugins, "calls"))
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for line := range strings.Lines(string(data)) {
		words := strings.Fields(line)
		if strings.HasPrefix(words[1], "muster-test-") {
			words[1] = "new"
		}
		all = append(all, strings.Join(words, " "))
	}
	return strings.Join(all, ", ")
}

// left are the notes of networks that were not taken back.
func (w *world) left() int {
	notes, _ := filepath.Glob(w.Host.Path("/run/muster/test-pods/*"))
	return len(notes)
}

func TestPod(t *testing.T) {
	w := newWorld(t)
	// What a process left that was killed.
	w.Write("/run/muster/test-pods/old/network.json", 0o600, `{"ID": "old", "Interface": "eth0", "PluginDirs": ["`+w.plugins+
		`"], "Source": "{\"cniVersion\": \"1.0.0\", \"name\": \"test\", \"plugins\": [{\"type\": \"ptp\"}]}"}`)
	p, report := pod.Start(t.Context(), w.Host, "")
	if p == nil || report.Finding != nil || len(report.Addresses) != 1 {
		t.Fatalf("%+v", report.Finding)
	}
	if len(w.runtime.Started()) != 1 || w.runtime.Left() != 0 {
		t.Errorf("%d sandboxes started, %d left", len(w.runtime.Started()), w.runtime.Left())
	}
	reached := p.Reach(t.Context(), diagnose.Aims{Pods: []diagnose.Peer{
		{Host: "w-1", Addresses: report.Addresses}, {Host: "w-2", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}},
	}})
	if reached.Pods != 1 || len(reached.Findings) != 1 || reached.Findings[0].Fault != "pods-apart" ||
		!strings.Contains(reached.Findings[0].Says, "w-2 (192.0.2.7): network is unreachable") {
		t.Errorf("%+v", reached)
	}
	tryAll(t, p, report.Addresses[0])
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the connection is gone
	if err := p.Close(ctx); err != nil || w.left() != 0 {
		t.Errorf("%d networks left: %v", w.left(), err)
	}
	if got := w.calls(t); got != "DEL old false, ADD new true, DEL new true" {
		t.Errorf("the plugin was called for %s", got)
	}
}

func TestPodThatDoesNotStart(t *testing.T) {
	w := newWorld(t)
	t.Setenv("REFUSE", "1")
	p, report := pod.Start(t.Context(), w.Host, "")
	if p != nil || report.Finding == nil || !strings.Contains(report.Finding.Says, "already has an IP address") || w.left() != 0 {
		t.Errorf("%+v, %d left", report.Finding, w.left())
	}
	w.runtime.Refuses = `failed to setup network for sandbox "x": plugin type="flannel" failed`
	if p, report = pod.Start(t.Context(), w.Host, ""); p != nil || report.Finding == nil || report.Finding.Fault != "cni-broken" {
		t.Errorf("%+v", report.Finding)
	}
}

// Calico's plugin would look for the test pod in the API, and the node would seem broken.
func TestPodOfAForeignNetwork(t *testing.T) {
	w := newWorld(t)
	w.runtime.CNI = strings.Replace(w.runtime.CNI, "ptp", "calico", 1)
	p, report := pod.Start(t.Context(), w.Host, "")
	if p != nil || report.Finding == nil || report.Finding.Fault != "pods-untested" || len(w.runtime.Started()) > 0 {
		t.Errorf("%+v, after %d sandboxes", report.Finding, len(w.runtime.Started()))
	}
}
