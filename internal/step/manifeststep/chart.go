// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	hidden "github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/mask"
	"github.com/muster-project/muster/templates"
)

// Chart installs or upgrades a release with the bundle's helm, and waits until it is ready.
type Chart struct {
	As              kube.Credentials
	Name, Namespace string
	Archive         []byte        `json:",omitempty"`
	Source          []string      `json:",omitempty"` // helm's arguments for a chart that it downloads
	Values          []hidden.Text `json:",omitempty"`
	Env             []string      `json:",omitempty"` // of helm
	Timeout         time.Duration
	NoWait          bool `json:",omitempty"` // for its pods
	// Grows is that of ManifestsReady.
	Grows bool `json:",omitempty"`
	// LabelNamespaces allows privileged pods in the namespaces whose workloads need that; see PrivilegedNamespace.
	LabelNamespaces bool `json:",omitempty"`
	// Decrypted has the indexes of those Values that no plan or error may show.
	Decrypted []int `json:",omitempty"`
	// CA, User and Password are for the server of Source.
	CA, User string      `json:",omitempty"`
	Password hidden.Text `json:",omitempty"`
}

var _ = step.Declare[Chart]("chart", step.ReasonOther)

const helmProgram = templates.BinDir + "/helm"

// Labels of a release. Helm copies them to later revisions, so one that a person has created has the number of an earlier one.
const (
	sumLabel      = "muster-checksum"
	revisionLabel = "muster-revision"
)

func (c Chart) release() string { return c.Namespace + "/" + c.Name }
func (c Chart) String() string  { return "Helm release " + c.release() }

// Touches returns nil: the step changes nothing on the host.
func (Chart) Touches() []step.Touch { return nil }

func (c Chart) Reviewed() step.Step {
	c.Archive, c.Values = []byte(step.Checksum("%s", c.Archive)), slices.Clone(c.Values)
	for i, text := range c.Values {
		c.Values[i] = hidden.Text(mask.Text(string(text)))
	}
	for _, i := range c.Decrypted {
		c.Values[i] = ""
	}
	c.Password = ""
	return c
}

func (c Chart) sum() string {
	inputs := slices.Clone(c.Source)
	for _, text := range c.Values {
		inputs = append(inputs, string(text))
	}
	return step.Checksum("%q %s", inputs, c.Archive)[:32]
}

// revision is the newest one of a release, which Helm keeps in a Secret (pkg/storage/driver/secrets.go).
type revision struct {
	number              int // 0 if there is none
	secret, status, sum string
	own                 bool // muster has created it
	deployed            bool // this revision or an earlier one has succeeded
}

func (r revision) exists() bool { return r.number > 0 && r.status != "uninstalled" }

func (c Chart) last(ctx context.Context, h *host.Host) (last revision, err error) {
	selector := url.QueryEscape("owner=helm,status!=superseded,name=" + c.Name)
	err = kube.Each(kube.Reader(ctx, h.API, c.As), kube.In(kube.Secrets, c.Namespace)+"?labelSelector="+selector, func(s step.Labelled) {
		labels := s.Metadata.Labels
		if n, _ := strconv.Atoi(labels["version"]); n > last.number {
			last = revision{n, s.Metadata.Name, labels["status"], labels[sumLabel], labels[revisionLabel] == labels["version"], last.deployed}
		}
		last.deployed = last.deployed || labels["status"] == "deployed"
	})
	return last, err
}

// Done reports whether the newest revision has this chart and these values, and was ready.
func (c Chart) Done(ctx context.Context, h *host.Host) (bool, error) {
	last, err := c.last(ctx, h)
	return err == nil && last.own && last.status == "deployed" && last.sum == c.sum(), err
}

func (c Chart) Edits(ctx context.Context, h *host.Host) []step.Edit {
	last, _ := c.last(ctx, h) // Done reports the error
	if last.number == 0 || last.own {
		return nil
	}
	return []step.Edit{{
		What:  c.String() + " was changed outside of muster",
		Place: fmt.Sprintf("use the inventory's key `charts`; `helm get values %s -n %s --revision %d` prints the values of that change", c.Name, c.Namespace, last.number),
	}}
}

// Do runs helm.
func (c Chart) Do(ctx context.Context, h *host.Host) error {
	return c.DoReporting(ctx, h, step.Silently)
}

// DoReporting implements Reporter.
func (c Chart) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	h = h.WithAPI(kube.RetryingAPI{API: h.API})
	last, err := c.unblock(ctx, h)
	if err == nil && last.exists() {
		err = c.updateDefinitions(ctx, h) // the dry run of keepsData needs the new kinds
	}
	if err == nil && last.exists() {
		err = c.keepsData(ctx, h)
	}
	if err == nil && c.LabelNamespaces {
		err = c.labelNamespaces(ctx, h, report)
	}
	if err == nil {
		err = changeTracked(ctx, h, c.As, func(t *tracked) { t.Releases = withEntries(t.Releases, c.release()) })
	}
	if err != nil {
		return err
	}
	err = c.deployWatching(ctx, h, last, report)
	if err == nil {
		return nil
	}
	remedy := "correct the chart or its values"
	if !c.NoWait && (strings.Contains(err.Error(), "not ready") || errors.Is(err, errStuck)) {
		remedy += " (set `wait: false` for a chart whose pods wait for one of its hooks)"
	}
	return fmt.Errorf("%w; see `kubectl events -n %s`, %s, and run `muster apply`", err, c.Namespace, remedy)
}

// deploy creates the revision after the last one.
func (c Chart) deploy(ctx context.Context, h *host.Host, last revision) error {
	flags := []string{fmt.Sprintf("--labels=%s=%s,%s=%d", sumLabel, c.sum(), revisionLabel, last.number+1), "--timeout=" + c.Timeout.String()}
	if !c.NoWait {
		flags = append(flags, "--wait")
	}
	if last.own && last.status == "failed" && !last.deployed { // an upgrade would skip the hooks of the install
		_, err := c.withChart(ctx, h, append([]string{"install", c.Name, "--replace", "--create-namespace", "--force-conflicts"}, flags...)...)
		return err
	}
	if last.exists() {
		// Operators change fields of their own objects, such as a caBundle. A release of Helm 3 has no conflicts, and refuses the flag.
		metadata, err := c.helm(ctx, h, "get", "metadata", c.Name, "--output=json")
		if err != nil {
			return err
		}
		if bytes.Contains(metadata, []byte(`"applyMethod":"ssa"`)) {
			flags = append(flags, "--force-conflicts")
		}
	}
	_, err := c.upgrade(ctx, h, flags...)
	return err
}

// unblock returns the newest revision, after it has ended one that an interrupted run has left. Helm refuses to upgrade that.
func (c Chart) unblock(ctx context.Context, h *host.Host) (revision, error) {
	last, err := c.last(ctx, h)
	switch {
	case err != nil || !last.own || !strings.HasPrefix(last.status, "pending-"):
		return last, err
	case last.sum == c.sum(): // it is repeated, with its hooks
		err = step.NoObject{As: c.As, Path: kube.In(kube.Secrets, c.Namespace), Name: last.secret}.Do(ctx, h)
	default: // it is completed, so that the next one deletes its objects
		_, err = c.helm(ctx, h, "rollback", c.Name, strconv.Itoa(last.number), "--no-hooks")
	}
	if err != nil {
		return last, err
	}
	return c.last(ctx, h)
}

func (c Chart) upgrade(ctx context.Context, h *host.Host, flags ...string) ([]byte, error) {
	return c.withChart(ctx, h, append([]string{"upgrade", c.Name, "--install", "--create-namespace", "--reset-values"}, flags...)...)
}

// Installs implements step.Installer.
func (c Chart) Installs() string { return c.String() }
