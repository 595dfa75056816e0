// SPDX-License-Identifier: Apache-2.0

package ui_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/terminal"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/uitest"
)

func has(t *testing.T, p uitest.Page, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(p.Text(), part) {
			t.Errorf("no %q in\n%s", part, p.Text())
		}
	}
}

func TestAllPages(t *testing.T) {
	f := newFake(t, "berlin", 3)
	f.dead = "w-2"
	pages := login(t, f).Crawl(t)
	times := regexp.MustCompile(`\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d)?|at \d\d:\d\d:\d\d|\d\d years|a long while`)
	var all strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(pages)) {
		fmt.Fprintf(&all, "== /%s: %d\n%s\n", kind, pages[kind].Status, times.ReplaceAllString(pages[kind].Text(), "TIME"))
		if strings.Contains(pages[kind].HTML, "hunter2") {
			t.Errorf("/%s has a secret", kind)
		}
	}
	golden.Equal(t, "pages.golden", []byte(all.String()))
	if n := f.opened.Load(); n != 0 {
		t.Errorf("%d connections are left", n)
	}
}

// everyPage has a path for each kind of page with a reading.
func everyPage(cluster string) []string {
	all := []string{""}
	for _, page := range strings.Fields(`overview hosts host?host=w-1 journal?host=w-1&unit=kubelet.service etcd backups certificates releases runs
		run?id=20261226-091500-k3x7 workloads pods pod?namespace=shop&name=web-2 log?namespace=shop&name=web-2&container=web services
		service?namespace=shop&name=web events`) {
		path, query, _ := strings.Cut(page, "?")
		all = append(all, path+"?cluster="+cluster+"&"+query)
	}
	return all
}

func TestNothingIsGreenOrEmptyThatWasNotRead(t *testing.T) {
	f := newFake(t, "berlin", 3)
	f.err = errors.New("the API is down")
	c := login(t, f)
	for _, path := range everyPage("berlin") {
		p := c.Open(t, path)
		if strings.Contains(p.HTML, "good") || strings.Contains(p.Text(), "There are no") {
			t.Errorf("%s seems to be well:\n%s", path, p.Text())
		}
		for _, section := range strings.Split(p.HTML, "<section")[1:] {
			if !strings.Contains(section, "the API is down") && !strings.Contains(section, "not readable") {
				t.Errorf("%s has a section without the error: %s", path, section)
			}
		}
	}
	has(t, c.Open(t, "hosts?cluster=berlin"), "w-3 unknown 10.0.1.3")
	c.Shell(t, "cluster=berlin&namespace=shop&name=web-1&container=web").Await(t, "No shell: the API is down")
}

func TestTextOfHostsIsOnlyText(t *testing.T) {
	f := newFake(t, "berlin", 3)
	f.dead, f.says = "w-1", `"'><evil src=x>`+"\u202e"
	c := login(t, f)
	for _, path := range everyPage("berlin") {
		p := c.Open(t, path+map[bool]string{true: "?"}[path == ""]+"&other=%22%3E%3Cevil")
		if strings.Contains(p.HTML, "<evil") || strings.Contains(p.HTML, "\u202e") {
			t.Errorf("%s: %s", path, p.HTML)
		}
		if path != "" && !strings.HasPrefix(path, "hosts") { // which have no such text here
			has(t, p, "<evil src=x>\ufffd")
		}
	}
}

func TestQueriesThatAreRefused(t *testing.T) {
	broken := newFake(t, "broken", 0)
	broken.Err = errors.New("broken.yaml:3: no such key")
	c := login(t, newFake(t, "berlin", 1), broken)
	for path, want := range map[string]string{
		"pods?cluster=berlin&namespace=x/secrets%3F":                  "not a valid namespace",
		"log?cluster=berlin&namespace=x&name=..&container=c":          "not a valid name",
		"shell?cluster=berlin&namespace=x&name=--server&container=c":  "not a valid name",
		"pod?cluster=berlin&name=web":                                 `"" is not a valid namespace`,
		"run?cluster=berlin&id=../../etc/shadow":                      "not a valid id",
		"journal?cluster=berlin&host=w-1&unit=ssh.service":            "muster runs no unit ssh.service on w-1",
		"host?cluster=berlin&host=w-9":                                `berlin.yaml has no host "w-9"`,
		"hosts?cluster=paris":                                         `no inventory has a cluster "paris"`,
		"hosts?cluster=broken":                                        "broken.yaml:3: no such key",
		"terminal?cluster=berlin&namespace=x&name=a/../b&container=c": "not a valid name",
	} {
		if p := c.Open(t, path); p.Status != http.StatusNotFound || !strings.Contains(p.Text()+p.HTML, want) {
			t.Errorf("%s: %d, want %q in %s", path, p.Status, want, p.Text())
		}
	}
	has(t, c.Open(t, ""), "broken unknown tier=edge broken.yaml:3: no such key")
}

func TestHangingClustersBlockNoPage(t *testing.T) {
	blocked := make(chan struct{})
	var all []*fake
	for i := range 40 {
		all = append(all, newFake(t, fmt.Sprintf("edge-%02d", i), 2))
		all[i].blocked = blocked
	}
	c := login(t, all...)
	p := c.Do(t, http.MethodGet, c.Base, nil)
	has(t, p, "Healthy 0", "Unknown 40", "edge-39 reading", "reading 40 of 40")
	tested := func() (n int32) {
		for _, f := range all {
			n += f.tested.Load()
		}
		return n
	}
	until(t, "8 clusters are tested", func() bool { return tested() == 8 })
	waiting := all[slices.IndexFunc(all, func(f *fake) bool { return f.tested.Load() == 0 })]
	has(t, c.Open(t, "pods?cluster="+waiting.Name), "web-1")
	has(t, c.Do(t, http.MethodGet, c.Base+"hosts?cluster="+waiting.Name, nil), "Reading…", "w-2 unknown")
	until(t, "the cluster that was opened leaves the queue", func() bool { return waiting.tested.Load() == 1 })
	close(blocked)
	has(t, c.Open(t, ""), "Healthy 40", "Unknown 0")
	if c.Open(t, "overview?cluster=edge-00"); tested() != 40 {
		t.Errorf("%d tests of 40 clusters", tested())
	}
	again := c.Do(t, http.MethodPost, c.Base+"overview?cluster=edge-00", map[string]string{"Origin": c.Origin})
	if c.Open(t, "overview?cluster=edge-00"); again.Status != http.StatusOK || tested() != 41 {
		t.Errorf("status %d, and %d tests after one cluster was read again", again.Status, tested())
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	err := poll.Within(t.Context(), time.Minute, func(string) {}, func(context.Context) (string, error) {
		return map[bool]string{false: what}[holds()], nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestThousandHosts(t *testing.T) {
	f := newFake(t, "large", 999)
	f.dead = "w-777"
	c := login(t, f)
	for _, path := range everyPage("large") {
		if p := c.Open(t, path); len(p.HTML) > 200_000 {
			t.Errorf("%s has %d bytes", path, len(p.HTML))
		}
	}
	has(t, c.Open(t, "hosts?cluster=large"), "Place\nw-777 no answer", "1 to 100 of 1000")
	has(t, c.Open(t, "hosts?cluster=large&hosts.page=77"), "901 to 1000 of 1000 Previous\n")
	has(t, c.Open(t, "hosts?cluster=large&q=W-99+passed"), "w-99 well", "w-999 well")
	has(t, c.Open(t, "hosts?cluster=large&q=paris"), "None of 1000 matches the filter.")
	has(t, c.Open(t, "run?cluster=large&id=20261226-091500-k3x7"), "50 s\nw-999\n")
}

func TestShell(t *testing.T) {
	f := newFake(t, "berlin", 1)
	c := login(t, f)
	const query = "cluster=berlin&namespace=shop&name=web-1&container=web"
	s := c.Shell(t, query)
	s.Await(t, "web-1$")
	s.Enter(t, "stty size; seq 100")
	s.Await(t, "24 80\n1\n2\n")
	s.Send(t, terminal.Input{Columns: 120, Rows: 10})
	s.Enter(t, "stty size; sh -c 'echo wait$((1+1)); exec sleep 1000'")
	s.Await(t, "10 120\nwait2")
	s.Send(t, terminal.Input{Key: "c", Ctrl: true})
	s.Await(t, "^C\nweb-1$")
	s.Enter(t, "exit 3")
	s.Await(t, "ended with exit code 3")

	left := c.Shell(t, query)
	left.Await(t, "web-1$")
	left.Close()
	until(t, "the connections end with the browser's", func() bool { return f.opened.Load() == 0 })
}
