// SPDX-License-Identifier: Apache-2.0

// Command pools measures how long a pool takes to add a spare machine, beside `muster join` of an equal one,
// and the memory of muster-pools afterwards.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/workerpool"
)

func main() { os.Exit(program.Main("pools", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) (err error) {
	flags := flag.NewFlagSet("pools", flag.ContinueOnError)
	flags.SetOutput(errOut)
	rounds := flags.Int("rounds", 3, "how often each side adds a machine")
	file := flags.String("out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *rounds < 1 || flags.NArg() > 0 {
		return errors.New("want -rounds of at least 1 and no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	c, err := labcluster.Up(ctx, lab.Spec{Name: "pools", Machines: lab.Standard(1, 1, 1, 2048)}, errOut)
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return err
	}
	b := bench{Cluster: c}
	steps := []func(context.Context) error{b.install}
	for range *rounds {
		steps = append(steps, b.scale, b.join)
	}
	for _, step := range append(steps, b.idle) {
		if err := step(ctx); err != nil {
			return err
		}
	}
	ratio := document.Median(b.scaled).Seconds() / document.Median(b.joined).Seconds()
	section := document.Section{Name: "pools", By: "e2e/bench/pools", Headlines: []document.Headline{{What: "a pool adds a machine", Peer: "`muster join`", Ratio: ratio}}}
	return section.Publish(out, *file, b.render(where))
}

type bench struct {
	*labcluster.Cluster
	scaled, joined            []time.Duration
	residentKiB, anonymousKiB int
}

func (b *bench) install(ctx context.Context) error {
	key, err := sshkey.Create(filepath.Join(filepath.Dir(b.Kubeconfig()), "pool-key"), "pool")
	if err != nil {
		return err
	}
	if _, err := b.Lab.Run(ctx, "w-2", "echo '"+key+"' >>.ssh/authorized_keys"); err != nil {
		return err
	}
	if err := b.Configure("pools: [{name: spare, max: 1, subnet: 10.77.0.22/32, machines: [{address: 10.77.0.22}], ssh: {key: pool-key, firstContact: accept-new}}]", ""); err != nil {
		return err
	}
	if _, err := b.Muster(ctx, "init"); err != nil {
		return err
	}
	return b.remove(ctx)
}

// rest lets the cluster finish what the last change has caused.
func rest(ctx context.Context) { poll.Sleep(ctx, 10*time.Second) }

func (b *bench) remove(ctx context.Context) error {
	_, err := b.Muster(ctx, "remove", "--yes", "w-1")
	rest(ctx)
	return err
}

func (b *bench) join(ctx context.Context) error {
	took, err := b.Timed(ctx, "join", "w-1")
	b.joined = append(b.joined, took)
	return errors.Join(err, b.remove(ctx))
}

func (b *bench) scale(ctx context.Context) error {
	if err := b.scaleUntil(ctx, "1", func(r workerpool.Record) bool { return len(r.Members) == 1 }); err != nil {
		return err
	}
	begun := time.Now()
	if err := b.await(ctx, func(r workerpool.Record) bool { return len(r.In(workerpool.Ready)) == 1 }); err != nil {
		return err
	}
	b.scaled = append(b.scaled, time.Since(begun))
	defer rest(ctx)
	return b.scaleUntil(ctx, "0", func(r workerpool.Record) bool { return len(r.Members) == 0 })
}

func (b *bench) scaleUntil(ctx context.Context, size string, done func(workerpool.Record) bool) error {
	if _, err := b.Muster(ctx, "scale", "spare", size); err != nil {
		return err
	}
	return b.await(ctx, done)
}

func (b *bench) await(ctx context.Context, done func(workerpool.Record) bool) error {
	client, err := b.Client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 4*time.Minute)
	defer cancel()
	for {
		text, err := client.RESTClient().Get().AbsPath(workerpool.Path).DoRaw(ctx)
		if err != nil {
			return err
		}
		records, err := workerpool.Decode(text)
		if err != nil || done(records.Pools["spare"]) {
			return err
		}
		if !poll.Sleep(ctx, 200*time.Millisecond) {
			return fmt.Errorf("wait for the pool: %w: %s", ctx.Err(), text)
		}
	}
}

func (b *bench) idle(ctx context.Context) error {
	out, err := b.Lab.Run(ctx, "cp-1", `awk '/^(VmRSS|RssAnon)/ {print $2}' /proc/$(systemctl show --value -p MainPID muster-pools)/status`)
	if err == nil {
		_, err = fmt.Sscan(out, &b.residentKiB, &b.anonymousKiB)
	}
	return err
}

func (b *bench) render(where document.Place) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, "## Pools\n\n%s\n", where.Measured("go run ./e2e/bench/pools"))
	fmt.Fprintf(&text, "A running, bare machine becomes the only worker of one control plane, and passes its tests. The sides run in turn, %d times each.\n\n", len(b.joined))
	text.WriteString("| | median, s | range, s |\n|---|---|---|\n")
	row := func(what string, times []time.Duration) {
		fmt.Fprintf(&text, "| %s | **%.1f** | %.1f to %.1f |\n", what, document.Median(times).Seconds(), slices.Min(times).Seconds(), slices.Max(times).Seconds())
	}
	row("a pool, from the member's record until it is ready", b.scaled)
	row("`muster join`", b.joined)
	fmt.Fprintf(&text, "\nAfter these rounds, the idle `muster-pools` has **%.0f MB** of resident memory. Of that, %.0f MB are data, and the rest are pages of its program.\n",
		float64(b.residentKiB)*1024/1e6, float64(b.anonymousKiB)*1024/1e6)
	return text.Bytes()
}
