// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/program"
)

var steps = flag.Int("sizes", 3, "how many sizes of each input are measured")

// operator calls muster for one cluster, and adds the costs to a table.
type operator struct {
	*testing.B
	*table
	muster, dir, cluster string
	env                  []string
	// writes begins to count, and returns a function for the bytes that have been written since.
	writes func() func() int64
}

// sweep runs calls for each size of an input, and prints their table.
func sweep(b *testing.B, smallest int, calls func(t *table, size int)) {
	var t table
	var sizes []string
	for i, size := 0, smallest; i < *steps; i, size = i+1, size*10 {
		calls(&t, size)
		sizes = append(sizes, fmt.Sprint(size))
	}
	fmt.Printf("\n%s: %s\n\n%s\n", b.Name(), strings.Join(sizes, " / "), &t)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// write writes a file beside the inventory.
func (o operator) write(name, text string) {
	file := filepath.Join(o.dir, name)
	must(o.B, os.MkdirAll(filepath.Dir(file), 0o700))
	must(o.B, os.WriteFile(file, []byte(text), 0o600))
}

func (o operator) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(o.Context(), name, args...)
	cmd.Dir, cmd.Env = o.dir, append(os.Environ(), o.env...)
	return cmd
}

// prepare runs a command of muster without measuring it.
func (o operator) prepare(line string) {
	_, err := program.Output(o.command(o.muster, strings.Fields(line)...))
	must(o.B, err)
}

// run measures commands of muster that succeed. What follows " # " in a line only tells it from others in the table.
func (o operator) run(lines ...string) { o.exit([]int{0}, lines...) }

// exit measures commands of muster that end with one of some exit codes.
func (o operator) exit(codes []int, lines ...string) {
	for _, line := range lines {
		args, remark, _ := strings.Cut(line, " # ")
		o.measure(strings.TrimSpace("`"+args+"` "+remark), o.command(o.muster, strings.Fields(args)...), codes)
	}
}

func (o operator) measure(call string, cmd *exec.Cmd, codes []int) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	written := o.writes()
	usage, err := program.Measure(cmd)
	if !slices.Contains(codes, cmd.ProcessState.ExitCode()) {
		fmt.Printf("%s: %v\n%s\n", call, err, out.String()[max(0, out.Len()-1500):]) // the log of a benchmark is cut off
		o.Fail()
	}
	o.record(call, cost{usage, written()})
}

func (o operator) record(call string, c cost) {
	o.add(call, c)
	if testing.Verbose() {
		fmt.Printf("%6.1f s  %s\n", c.Wall.Seconds(), call)
	}
}

// pages measures pages of `muster ui`, each in a new server, until all of their content is read.
func (o operator) pages(paths ...string) {
	for _, path := range paths {
		server := o.command(o.muster, "ui")
		out, err := server.StdoutPipe()
		must(o.B, err)
		must(o.B, server.Start())
		link, err := bufio.NewReader(out).ReadString('\n')
		must(o.B, err)
		page, err := url.Parse(strings.TrimSpace(link))
		must(o.B, err)
		jar, err := cookiejar.New(nil)
		must(o.B, err)
		browser := &http.Client{Jar: jar}
		header, _ := o.get(browser, page, http.Header{})
		_, session, _ := strings.Cut(header.Get("Refresh"), "url=")
		name, query, _ := strings.Cut(path, "?")
		page.Path, page.RawQuery = session+name, "cluster="+o.cluster+"&"+query

		written, begun := o.writes(), time.Now()
		_, text := o.get(browser, page, http.Header{})
		for strings.Contains(text, " data-pending") {
			_, text = o.get(browser, page, http.Header{"Muster-Poll": {"1"}})
		}
		usage := program.Usage{Wall: time.Since(begun), Memory: program.PeakMemory(server.Process.Pid)}
		o.record("page /"+name, cost{usage, written()})
		must(o.B, server.Process.Signal(os.Interrupt))
		must(o.B, server.Wait())
	}
}

func (o operator) get(browser *http.Client, page *url.URL, with http.Header) (http.Header, string) {
	request, err := http.NewRequestWithContext(o.Context(), http.MethodGet, page.String(), nil)
	must(o.B, err)
	request.Header = with
	response, err := browser.Do(request)
	must(o.B, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(o.B, err)
	if response.StatusCode != http.StatusOK {
		o.Fatalf("%s: %s\n%s", page, response.Status, text)
	}
	return response.Header, string(text)
}
