// SPDX-License-Identifier: Apache-2.0

//go:build browser

package ui_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// browser is a tab of Chromium with a session.
type browser struct {
	*testing.T
	ctx  context.Context
	base string
}

// newBrowser follows a link. Exceptions and violations of the content security policy fail the test.
func newBrowser(t *testing.T, link string) browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.DisableGPU, chromedp.StartTimeout(3*time.Minute), chromedp.WSURLReadTimeout(3*time.Minute),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("no-sandbox", os.Geteuid() == 0))
	ctx, end := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(end)
	ctx, closeTab := chromedp.NewContext(ctx, chromedp.WithListener(func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			t.Errorf("exception: %+v", e.ExceptionDetails)
		case *log.EventEntryAdded:
			if e.Entry.Source == "security" {
				t.Error(e.Entry.Text)
			}
		}
	}))
	t.Cleanup(closeTab)
	b := browser{T: t, ctx: ctx}
	b.do(chromedp.Navigate(link))
	b.await(`document.querySelector("h1").textContent == "Fleet"`)
	b.base = b.value("location.href")
	return b
}

func (b browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.Fatal(err)
	}
}

func (b browser) value(expression string) string {
	b.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("String("+expression+")"))
	if err != nil {
		b.Fatal(err)
	}
	return value
}

// await waits until an expression is true, also on the next page.
func (b browser) await(expression string) {
	b.Helper()
	until(b.T, expression, func() bool {
		holds, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](expression))
		return holds
	})
}

func (b browser) shows(text string) {
	b.Helper()
	b.await(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

func (b browser) look(scheme string, width int64) {
	b.Helper()
	b.do(chromedp.EmulateViewport(width, 800))
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
		b.Fatal(err)
	}
}

// picture keeps one for a person, if that is wanted.
func (b browser) picture(name string) {
	b.Helper()
	if dir := os.Getenv("MUSTER_TEST_SCREENSHOTS"); dir != "" {
		png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, name+".png"), png, 0o600)); err != nil {
			b.Fatal(err)
		}
	}
}

// faintest is the lowest contrast of any text with its background (WCAG 2.2, 1.4.3).
const faintest = `(() => {
	const pen = new OffscreenCanvas(1, 1).getContext("2d", {willReadFrequently: true});
	const light = (colour) => {
		pen.fillStyle = colour;
		pen.fillRect(0, 0, 1, 1);
		const [r, g, b] = [...pen.getImageData(0, 0, 1, 1).data].map((v) => v <= 10 ? v / 3294 : ((v / 255 + 0.055) / 1.055) ** 2.4);
		return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
	};
	const behind = (e) => getComputedStyle(e).backgroundColor == "rgba(0, 0, 0, 0)" ? behind(e.parentElement) : getComputedStyle(e).backgroundColor;
	const texts = [...document.querySelectorAll("body *")].filter((e) => [...e.childNodes].some((n) => n.nodeType == 3 && n.data.trim()));
	return Math.min(...texts.map((e) => light(getComputedStyle(e).color) / light(behind(e))).map((ratio) => Math.max(ratio, 1 / ratio)));
})()`

func TestBrowserShowsAllPages(t *testing.T) {
	berlin, large, down := newFake(t, "berlin", 4), newFake(t, "large", 999), newFake(t, "oslo", 2)
	berlin.dead, large.dead, down.err = "w-2", "w-777", errDead
	b := newBrowser(t, <-serve(t, berlin, large, down, newFake(t, "paris", 12)).links)
	for _, page := range append(everyPage("berlin"), "overview?cluster=large", "pods?cluster=oslo") {
		b.do(chromedp.Navigate(b.base + page))
		b.await(`!document.querySelector("[data-pending]")`)
		name, _, _ := strings.Cut(strings.Replace(page, "?cluster=", "-", 1), "&")
		for scheme, width := range map[string]int64{"light": 1360, "dark": 380} {
			b.look(scheme, width)
			if dark := b.value(`getComputedStyle(document.body).backgroundColor.match(/\d+/) < 128`); dark != fmt.Sprint(scheme == "dark") {
				t.Errorf("%s is not %s", page, scheme)
			}
			if b.value("document.documentElement.scrollWidth > innerWidth") != "false" {
				t.Errorf("%s is wider than %d pixels", page, width)
			}
			if b.value(faintest+" >= 4.5") != "true" {
				t.Errorf("%s, %s: a text has the contrast %s", page, scheme, b.value(faintest))
			}
			b.picture("page-" + name + "-" + scheme)
		}
	}
	b.do(chromedp.Navigate(b.base + "run?cluster=berlin&id=20261226-091500-k3x7"))
	b.look("dark", 1360)
	b.await(`document.querySelectorAll(".gantt .critical").length == 7`)
	// The last task fails: it has the last 8.5 of 62 seconds.
	b.await(`(r => Math.abs(r.getBoundingClientRect().width / r.closest("td").clientWidth - 8.5 / 62) < 0.01)(document.querySelector(".gantt .failed rect"))`)
	b.picture("gantt-dark")
}

func TestBrowserFollowsReadings(t *testing.T) {
	f := newFake(t, "berlin", 2)
	f.blocked, f.dead, f.says = make(chan struct{}), "w-2", `<img src=x onerror="document.title='taken'">`
	s := serve(t, f)
	b := newBrowser(t, <-s.links)
	b.shows("reading 1 of 1")
	b.value(`document.querySelector("[name=q]").focus()`)
	b.do(chromedp.KeyEvent("ber"))
	close(f.blocked)
	b.shows("w-2: its node is NotReady")
	b.await(`document.activeElement.value == "ber"`)
	b.value(`document.querySelector("td a").click()`)
	b.shows(f.says)
	b.await(`!document.querySelector("main img")`)
	b.value(`document.querySelector("[method=post] button").click()`)
	until(t, "the cluster is read again", func() bool { return f.tested.Load() == 2 })
	b.await(`document.readyState == "complete" && !document.querySelector("[data-pending]")`)
	s.stop()
	b.shows("this page is out of date")
}

func TestBrowserKeepsTheSessionFromOtherPorts(t *testing.T) {
	f := newFake(t, "berlin", 1)
	b := newBrowser(t, <-serve(t, f).links)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Cookie") + r.Referer(); r.URL.Path == "/" && got != "" {
			t.Errorf("another port has received %s", got)
		}
		fmt.Fprint(w, "<p>other")
	}))
	defer other.Close()
	b.value(fmt.Sprintf("location = %q", other.URL))
	b.shows("other")
	// Even with the prefix, for which the browser sends the cookie.
	b.value(fmt.Sprintf(`Object.assign(new WebSocket("ws%sterminal?cluster=berlin&namespace=a&name=b&container=c"), {onopen() { window.result = "open" }, onerror() { window.result = "refused" }})`,
		strings.TrimPrefix(b.base, "http")))
	b.await(`window.result != undefined`)
	if got := b.value("result"); got != "refused" {
		t.Errorf("the WebSocket of another port is %s", got)
	}
}

func TestBrowserShell(t *testing.T) {
	b := newBrowser(t, <-serve(t, newFake(t, "berlin", 1)).links)
	b.look("light", 1360)
	b.do(chromedp.Navigate(b.base + "shell?cluster=berlin&namespace=shop&name=web-1&container=web"))
	b.shows("web-1$")
	b.do(chromedp.KeyEvent("seq 60; printf '\\033[1;32m<b>%s\\033[0m ü世│\\n' greex\bn\r"))
	b.shows("<b>green")
	b.await(`getComputedStyle(document.querySelector("#screen .bold")).color == "rgb(87, 199, 107)" && document.querySelector("#scrolled").children.length > 20`)
	b.do(chromedp.KeyEvent("echo wait$((1+1)); sleep 1000\r"))
	b.shows("wait2")
	b.do(chromedp.KeyEvent("c", chromedp.KeyModifiers(chromedp.ModifierCtrl)))
	b.shows("^C")
	b.picture("shell-light")
	b.look("dark", 500)
	// A line of the terminal's width fills the box.
	until(t, "the terminal has the new size", func() bool {
		b.do(chromedp.KeyEvent("printf \"%0$(stty size | cut -d' ' -f2)d\\n\" 0\r"))
		return b.value(`[...document.querySelectorAll("#screen span")].some((s) => /^0+$/.test(s.textContent) &&
			Math.abs(document.querySelector("#screen").clientWidth - s.offsetWidth - 4) <= 5)`) == "true"
	})
	b.picture("shell-dark")
	b.do(chromedp.KeyEvent("exit 0\r"))
	b.shows("The shell has ended.")
}

func TestBrowserPrefersTheNewerFact(t *testing.T) {
	b := newBrowser(t, <-serve(t, newFake(t, "berlin", 1)).links)
	b.shows("healthy")
	time.Sleep(1500 * time.Millisecond) // the fake's kubelet does not run, which only a reading of its units shows
	b.do(chromedp.Navigate(b.base + "host?cluster=berlin&host=w-1"))
	b.shows("not well")
	b.picture("newer-fact")
}

func TestBrowserExplainsACrash(t *testing.T) {
	b := newBrowser(t, <-serve(t, newFake(t, "berlin", 1)).links)
	b.do(chromedp.Navigate(b.base + "pods?cluster=berlin&q=migrate"))
	b.await(`document.querySelector("tbody tr")?.cells[3].textContent == "5"`)
	b.do(chromedp.Navigate(b.base + "pod?cluster=berlin&namespace=shop&name=migrate"))
	b.shows("container schema restarted 5 times")
	b.picture("crash")
	b.value(`[...document.links].find((a) => a.textContent == "Log until exit code 2").click()`)
	b.shows("previous: false")
	b.do(chromedp.Navigate(b.base + "workloads?cluster=berlin"))
	b.shows("Pod shop/migrate (0 of 1)")
	b.picture("unavailable")
}

func TestBrowserKeepsAForm(t *testing.T) {
	b := newBrowser(t, <-serve(t, newFake(t, "berlin", 1)).links)
	b.do(chromedp.Navigate(b.base + "pods?cluster=berlin&namespace=shop+"))
	b.shows("web-2")
	b.do(chromedp.Navigate(b.base + "pods?cluster=berlin&host=w-9"))
	b.shows(`has no host "w-9"`)
	b.await(`document.querySelector("input[name=host]").value == "w-9"`)
	b.picture("wrong-filter")
	b.do(chromedp.Navigate(b.base + "runs?cluster=berlin&q=091500-k3x7"))
	b.shows("muster apply")
}
