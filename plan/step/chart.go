// SPDX-License-Identifier: Apache-2.0

package step

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/mask"
	hidden "github.com/muster-project/muster/internal/secret"
	"github.com/muster-project/muster/templates"
)

// Chart installs or upgrades a release with the bundle's helm, and waits until it is ready.
type Chart struct {
	As              host.Credentials
	Name, Namespace string
	Archive         []byte        `json:",omitempty"`
	Source          []string      `json:",omitempty"` // helm's arguments for a chart that it downloads
	Values          []hidden.Text `json:",omitempty"`
	Env             []string      `json:",omitempty"` // of helm
	Timeout         time.Duration
}

var _ = declare[Chart]("chart", ReasonOther)

const helmProgram = templates.BinDir + "/helm"

// Labels of a release. Helm copies them to later revisions, so one that a person has created has the number of an earlier one.
const (
	sumLabel      = "muster-checksum"
	revisionLabel = "muster-revision"
)

func (c Chart) release() string { return c.Namespace + "/" + c.Name }
func (c Chart) String() string  { return "Helm release " + c.release() }

// Touches returns nil: the step changes nothing on the host.
func (Chart) Touches() []Touch { return nil }

func (c Chart) reviewed() Step {
	c.Archive, c.Values = []byte(checksum("%s", c.Archive)), slices.Clone(c.Values)
	for i, text := range c.Values {
		c.Values[i] = hidden.Text(mask.Text(string(text)))
	}
	return c
}

func (c Chart) sum() string {
	inputs := slices.Clone(c.Source)
	for _, text := range c.Values {
		inputs = append(inputs, string(text))
	}
	return checksum("%q %s", inputs, c.Archive)[:32]
}

// revision is the newest one of a release, which Helm keeps in a Secret (pkg/storage/driver/secrets.go).
type revision struct {
	number              int // 0 if there is none
	secret, status, sum string
	own                 bool // muster has created it
}

func (r revision) exists() bool { return r.number > 0 && r.status != "uninstalled" }

func (c Chart) last(ctx context.Context, h *host.Host) (last revision, err error) {
	selector := url.QueryEscape("owner=helm,status!=superseded,name=" + c.Name)
	err = kube.Each(host.Reader(ctx, h.API, c.As), kube.In(kube.Secrets, c.Namespace)+"?labelSelector="+selector, func(s labelled) {
		labels := s.Metadata.Labels
		if n, _ := strconv.Atoi(labels["version"]); n > last.number {
			last = revision{n, s.Metadata.Name, labels["status"], labels[sumLabel], labels[revisionLabel] == labels["version"]}
		}
	})
	return last, err
}

// Done reports whether the newest revision has this chart and these values, and was ready.
func (c Chart) Done(ctx context.Context, h *host.Host) (bool, error) {
	last, err := c.last(ctx, h)
	return err == nil && last.own && last.status == "deployed" && last.sum == c.sum(), err
}

func (c Chart) edits(ctx context.Context, h *host.Host) []edit {
	last, _ := c.last(ctx, h) // Done reports the error
	if last.number == 0 || last.own {
		return nil
	}
	return []edit{{
		what:  c.String() + " was changed outside of muster",
		place: fmt.Sprintf("use the inventory's key `charts`; `helm get values %s -n %s --revision %d` prints the values of that change", c.Name, c.Namespace, last.number),
	}}
}

// Do runs helm.
func (c Chart) Do(ctx context.Context, h *host.Host) error { return c.DoReporting(ctx, h, silently) }

// DoReporting implements Reporter.
func (c Chart) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	h = h.WithAPI(host.RetryingAPI{API: h.API})
	last, err := c.unblock(ctx, h)
	if err == nil && last.exists() {
		err = c.keepsData(ctx, h)
	}
	if err == nil {
		err = changeTracked(ctx, h, c.As, func(t *tracked) { t.Releases = withEntry(t.Releases, c.release()) })
	}
	if err != nil {
		return err
	}
	labels := fmt.Sprintf("--labels=%s=%s,%s=%d", sumLabel, c.sum(), revisionLabel, last.number+1)
	err = whileReporting(report, "its pods and hooks", func() error {
		_, err := c.upgrade(ctx, h, labels, "--wait", "--timeout="+c.Timeout.String())
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; see `kubectl events -n %s`, correct the chart or its values, and run `muster apply`", err, c.Namespace)
	}
	return nil
}

// unblock returns the newest revision, after it has ended one that an interrupted run has left. Helm refuses to upgrade that.
func (c Chart) unblock(ctx context.Context, h *host.Host) (revision, error) {
	last, err := c.last(ctx, h)
	switch {
	case err != nil || !last.own || !strings.HasPrefix(last.status, "pending-"):
		return last, err
	case last.sum == c.sum(): // it is repeated, with its hooks
		err = NoObject{As: c.As, Path: kube.In(kube.Secrets, c.Namespace), Name: last.secret}.Do(ctx, h)
	default: // it is completed, so that the next one deletes its objects
		_, err = c.helm(ctx, h, "rollback", c.Name, strconv.Itoa(last.number), "--no-hooks")
	}
	if err != nil {
		return last, err
	}
	return c.last(ctx, h)
}

func (c Chart) upgrade(ctx context.Context, h *host.Host, flags ...string) ([]byte, error) {
	return c.helm(ctx, h, slices.Concat([]string{"upgrade", "--install", "--create-namespace", "--reset-values"}, flags, []string{c.Name}, c.Source)...)
}

// helm runs the program with args, and an upgrade with the archive and the values. Its files are in memory, and are deleted afterwards.
func (c Chart) helm(ctx context.Context, h *host.Host, args ...string) ([]byte, error) {
	dir := CheckDir + "/helm-" + rand.Text()
	defer os.RemoveAll(h.Path(dir))
	kubeconfig, err := templates.Kubeconfig{
		Cluster: "own", User: FieldManager, Server: c.As.Server, CAFile: c.As.CA, ClientCertFile: c.As.Cert, ClientKeyFile: c.As.Key,
	}.Render()
	file := func(name string, content []byte) string {
		err = errors.Join(err, h.WriteFile(dir+"/"+name, 0o600, "", bytes.NewReader(content)))
		return h.Path(dir + "/" + name)
	}
	argv := slices.Concat([]string{"env", "-i", "HOME=" + h.Path(dir), "KUBECONFIG=" + file("kubeconfig", kubeconfig)}, c.Env, []string{helmProgram}, args)
	if args[0] != "upgrade" {
		c.Archive, c.Values = nil, nil
	}
	if c.Archive != nil {
		argv = append(argv, file("chart.tgz", c.Archive))
	}
	for i, text := range c.Values {
		argv = append(argv, "--values="+file(fmt.Sprintf("values-%d.yaml", i+1), []byte(text)))
	}
	if err != nil {
		return nil, err
	}
	out, err := h.Exec.Run(ctx, nil, append(argv, "--namespace="+c.Namespace)...)
	if err != nil {
		return nil, fmt.Errorf("helm %s: %s", args[0], cause(err))
	}
	return out, nil
}
