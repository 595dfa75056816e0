// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/image/imagearchive/archivetest"
)

func TestArchivesOfImages(t *testing.T) {
	shape := fakefleet.Shape{ControlPlanes: 1, Workers: 2, More: "images: [shop.tar, more.tar]"}
	f := newChanging(t, shape)
	for _, variable := range f.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	var warnings sync.Map
	c, err := cluster.Open(f.InventoryPath(), cluster.Options{Confirm: cluster.Yes, Events: func(e cluster.Event) { warnings.Store(e.Text, true) }})
	f.must(err)
	closeCluster := sync.OnceValue(c.Close)
	defer func() { f.must(closeCluster()) }()
	ctx := t.Context()
	const web = "docker.io/shop/web:1"
	other := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	shop := archivetest.Layout(t, runtime.GOARCH, "web", "shop/web:1")
	refused := func(want string) {
		t.Helper()
		if _, err := c.Init(ctx); !errors.Is(err, cluster.ErrNothingChanged) || !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	pinned := func(host string, want bool) {
		t.Helper()
		if got := f.Machine(host).Images().Pinned(web); got != want {
			t.Fatalf("on %s the image is pinned: %t", host, got)
		}
	}
	applies := func(want int) {
		t.Helper()
		if r, err := c.Apply(ctx, cluster.ApplyOptions{}); err != nil || r.Report.Changed != want {
			t.Fatalf("%d steps have changed, want %d: %v", r.Report.Changed, want, err)
		}
	}

	refused("shop.tar: no such file")
	f.beside("shop.tar", strings.Replace(shop, "layer of", "LAYER OF", 1))
	refused("does not match its checksum")
	if n := f.Counts().Received; n > 0 {
		t.Fatalf("the hosts have received %d bytes", n)
	}
	f.beside("shop.tar", archivetest.Layout(t, other, strings.Repeat("web", 1000), web))
	f.beside("more.tar", archivetest.Layout(t, other, "db", "shop/db:1"))
	refused("no archive in `images` has an image for " + runtime.GOARCH)
	f.beside("shop.tar", shop)
	f.beside("more.tar", archivetest.Layout(t, runtime.GOARCH, strings.Repeat("other", 1000), web))
	refused("an earlier archive has with other content")

	f.beside("more.tar", archivetest.Layout(t, other, "db", "shop/db:1"))
	_, err = c.Init(ctx)
	f.must(err)
	pinned("cp-1", true)
	pinned("w-2", true)
	if _, warned := warnings.Load(runtime.GOARCH + " nodes such as cp-1 do not get docker.io/shop/db:1: no archive has that for this architecture"); !warned {
		t.Error("no warning names the image for the other architecture")
	}
	applies(0)
	f.must(os.Remove(f.Machine("w-1").Images().Path(web)))
	forecast, err := c.PreviewApply(ctx, cluster.Converge{}, true)
	f.must(err)
	saved, err := forecast.Saved()
	f.must(err)
	f.beside("shop.tar", archivetest.Layout(t, runtime.GOARCH, strings.Repeat("newer", 1000), web))
	if _, err := c.Apply(ctx, cluster.ApplyOptions{Saved: &saved}); !strings.Contains(fmt.Sprint(err), "out of date") {
		t.Fatalf("a saved plan with another archive: %v", err)
	}
	f.beside("shop.tar", shop)
	applies(1)
	pinned("w-1", true)

	f.must(os.Remove(filepath.Join(filepath.Dir(f.InventoryPath()), "shop.tar")))
	_, err = c.Status(ctx)
	f.must(err)
	applies(0)
	_, err = c.Apply(ctx, cluster.ApplyOptions{Converge: cluster.Converge{Restored: true}})
	f.must(err)
	pinned("w-2", true)
	_, err = c.Remove(ctx, cluster.Remove{Hosts: []string{"w-2"}})
	f.must(err)
	pinned("w-2", false)
	f.beside("shop.tar", shop)
	_, err = c.Join(ctx, []string{"w-2"})
	f.must(err)
	pinned("w-2", true)
	f.must(closeCluster())

	shape.More = ""
	f.must(f.Describe(shape))
	f.reaches(cluster.Converge{}, "")
	pinned("w-1", false)
	if report, err := f.Reach(ctx, cluster.Converge{}); err != nil || report.Changed > 0 {
		t.Errorf("without the key, a second apply has changed %d steps: %v", report.Changed, err)
	}
}

func TestReplacedMachineGetsTheImages(t *testing.T) {
	const key = "images: [shop.tar]"
	f := newChanging(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	f.beside("shop.tar", archivetest.Layout(t, runtime.GOARCH, "web", "shop/web:1"))
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 1, More: key}))
	f.reaches(cluster.Converge{}, "")
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 2, More: key}))
	f.reaches(cluster.Replace{Host: "w-2"}, "")
	if !f.Machine("w-2").Images().Pinned("docker.io/shop/web:1") {
		t.Error("the new machine lacks the image")
	}
}
