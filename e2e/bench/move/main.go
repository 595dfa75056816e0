// SPDX-License-Identifier: Apache-2.0

// Command move measures the downtime of a database whose volume moves, beside a copy with rsync.
package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/databases"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

const namespace = "/api/v1/namespaces/default"

//go:embed workload.yaml
var workload []byte

func main() { os.Exit(program.Main("move", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) (err error) {
	flags := flag.NewFlagSet("move", flag.ContinueOnError)
	flags.SetOutput(errOut)
	rounds := flags.Int("rounds", 3, "how often each side moves the database")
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
	c, err := labcluster.Up(ctx, lab.Spec{Name: "move", Machines: lab.Standard(1, 2, 0, 2560)}, errOut, "--addons", "local-path")
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return err
	}
	b := bench{Cluster: c}
	if err := b.install(ctx); err != nil {
		return err
	}
	var ours, theirs []float64
	for range *rounds {
		moved, err := b.downtime(ctx, b.move)
		if err != nil {
			return err
		}
		copied, err := b.downtime(ctx, b.rsync)
		if err != nil {
			return err
		}
		ours, theirs = append(ours, moved.Seconds()), append(theirs, copied.Seconds())
	}
	ratio := document.Median(ours) / document.Median(theirs)
	section := document.Section{Name: "move", By: "e2e/bench/move", Headlines: []document.Headline{{What: "downtime for the move of a database", Peer: "stop, rsync and start", Ratio: ratio}}}
	return section.Publish(out, *file, render(where, ours, theirs))
}

type bench struct {
	*labcluster.Cluster
	api rest.Interface
}

func (b *bench) install(ctx context.Context) error {
	archive, manifest := filepath.Join(filepath.Dir(b.Kubeconfig()), "image.tar"), filepath.Join(filepath.Dir(b.Kubeconfig()), "workload.yaml")
	// With a smaller reserve, the kernel of a lab machine can hang when rsync's stream has filled its page cache.
	top := fmt.Sprintf("sysctl: {vm.min_free_kbytes: 262144}\naddons: {local-path: {}}\nimages: [%s]\nmanifests: [%s]", archive, manifest)
	image := databases.Image{Name: "shop/databases:1", Programs: []string{"/usr/bin/rsync"}}
	if err := errors.Join(image.Write(ctx, archive), os.WriteFile(manifest, workload, 0o600), b.Configure(top, "")); err != nil {
		return err
	}
	if _, err := b.Timed(ctx, "init"); err != nil {
		return err
	}
	client, err := b.Client()
	if err == nil {
		b.api = client.CoreV1().RESTClient()
	}
	return err
}

// acknowledged waits for a transaction after a time, and returns the times of all since another.
func (b *bench) acknowledged(ctx context.Context, since, after time.Time) (times []time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	for poll.Sleep(ctx, 2*time.Second) {
		request := b.api.Get().AbsPath(namespace, "pods/client/log").Param("timestamps", "true").Param("sinceTime", since.UTC().Format(time.RFC3339))
		log, _ := request.DoRaw(ctx) // its container may not have started
		times = nil
		for line := range strings.Lines(string(log)) {
			stamp, _, _ := strings.Cut(line, " ")
			if at, err := time.Parse(time.RFC3339Nano, stamp); err == nil {
				times = append(times, at)
			}
		}
		if len(times) > 0 && times[len(times)-1].After(after) {
			return times, nil
		}
	}
	return nil, fmt.Errorf("wait for a transaction: %w", ctx.Err())
}

// downtime returns the longest time without a transaction while a side moves the database from one worker to the other.
func (b *bench) downtime(ctx context.Context, side func(ctx context.Context, from, to string) error) (longest time.Duration, err error) {
	times, err := b.acknowledged(ctx, time.Now(), time.Now().Add(10*time.Second))
	if err != nil {
		return 0, err
	}
	var pod corev1.Pod
	if err = b.api.Get().AbsPath(namespace, "pods/db-0").Do(ctx).Into(&pod); err == nil {
		err = side(ctx, pod.Spec.NodeName, map[string]string{"w-1": "w-2", "w-2": "w-1"}[pod.Spec.NodeName])
	}
	if err == nil {
		times, err = b.acknowledged(ctx, times[len(times)-1], time.Now().Add(2*time.Second))
	}
	for i := 1; i < len(times); i++ {
		longest = max(longest, times[i].Sub(times[i-1]))
	}
	b.Logf("down for %.1fs", longest.Seconds())
	return longest, err
}

func (b *bench) move(ctx context.Context, _, to string) error {
	_, err := b.Timed(ctx, "volumes", "move", "data-db-0", "--to", to, "--yes")
	return err
}

// rsync starts the database again with its old volume, which is quicker than any way to give it the copy.
func (b *bench) rsync(ctx context.Context, from, to string) error {
	var volumes corev1.PersistentVolumeList
	if err := b.api.Get().Resource("persistentvolumes").Do(ctx).Into(&volumes); err != nil {
		return err
	}
	volume := volumes.Items[slices.IndexFunc(volumes.Items, func(v corev1.PersistentVolume) bool { return v.Status.Phase == corev1.VolumeBound })]
	address := map[string]string{"w-1": "10.77.0.21", "w-2": "10.77.0.22"}[to]
	if _, err := b.Lab.Run(ctx, to, "rm -rf /var/lib/copy/*"); err != nil {
		return err
	}
	if err := b.scale(ctx, 0); err != nil {
		return err
	}
	const command = "nsenter --target $(pidof -s rsync) --mount --root /usr/bin/rsync -aHS --numeric-ids --fsync %s/ %s::copy/"
	_, err := b.Lab.Run(ctx, from, fmt.Sprintf(command, volume.Spec.Local.Path, address))
	return errors.Join(err, b.scale(ctx, 1))
}

// scale returns once the database has a number of pods.
func (b *bench) scale(ctx context.Context, pods int) error {
	patch := fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, pods)
	if err := b.api.Patch(types.MergePatchType).AbsPath("/apis/apps/v1/namespaces/default/statefulsets/db").Body(patch).Do(ctx).Error(); err != nil {
		return err
	}
	return poll.Until(ctx, func(ctx context.Context) (bool, error) {
		var all corev1.PodList
		err := b.api.Get().AbsPath(namespace, "pods").Param("labelSelector", "app=db").Do(ctx).Into(&all)
		return len(all.Items) == pods, err
	})
}

func render(where document.Place, ours, theirs []float64) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, "## Moving a volume\n\n%s\n", where.Measured("go run ./e2e/bench/move"))
	text.WriteString("PostgreSQL has 1 GB on ext4, and a client updates ten random rows a second. The downtime is the client's longest time without a transaction.\n")
	text.WriteString("rsync sends to its own daemon, without encryption, and the database then starts where it was. The sides run in turn.\n\n")
	text.WriteString("| | median, s | all runs, s |\n|---|--:|--:|\n")
	row := func(what string, times []float64) {
		fmt.Fprintf(&text, "| %s | **%.1f** | %s |\n", what, document.Median(times), strings.ReplaceAll(strings.Trim(fmt.Sprintf("%.1f", times), "[]"), " ", ", "))
	}
	row("`muster volumes move`", ours)
	row("stop the pod, copy with rsync, start the pod", theirs)
	return text.Bytes()
}
