// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Ready waits until a path of the API server returns 200.
type Ready struct {
	step.Waits
	As   kube.Credentials
	Path string // /readyz
	// Version, such as 1.37.3, is the one that the API server has to report; empty is any.
	Version string `json:",omitempty"`
	Timeout time.Duration
}

var _ = step.Declare[Ready]("ready", step.Stays)

func (r Ready) Depends(on Dependencies) (unit string) {
	if on.API(r.As); r.Version != "" {
		on.Version(r)
	}
	return templates.APIServerService
}

func (r Ready) String() string        { return fmt.Sprintf("%s%s answers", r.As.Server, r.Path) }
func (r Ready) Within() time.Duration { return r.Timeout }

// Done sends one request, and another one for the version.
func (r Ready) Done(ctx context.Context, h *host.Host) (bool, error) {
	_, err := h.API.Call(ctx, r.As, kube.Call{Method: http.MethodGet, Path: r.Path})
	if err != nil || r.Version == "" {
		return err == nil, err
	}
	var info struct{ GitVersion string }
	if err := step.GetObject(ctx, h, r.As, "/version", &info); err != nil {
		return false, err
	}
	err = hasVersion("kube-apiserver", info.GitVersion, r.Version)
	return err == nil, err
}

// VersionError reports that a program runs with another version than the wanted one.
type VersionError struct{ Program, Has, Want string }

func (e *VersionError) Error() string {
	return fmt.Sprintf("%s reports version %s instead of %s", e.Program, e.Has, e.Want)
}

// hasVersion returns a *VersionError unless a program reports the wanted version, or none is wanted.
func hasVersion(program, reported, want string) error {
	if has := strings.TrimPrefix(reported, "v"); want != "" && has != want {
		return &VersionError{program, has, want}
	}
	return nil
}

// NodeReady waits until a node is registered or, with Condition "Ready", can run pods.
type NodeReady struct {
	step.Waits
	As        kube.Credentials
	Node      string
	Condition string // "" for registered with a pod subnet, or "Ready"
	// ThisBoot waits until the kubelet has reported since this host was started: a node may still be
	// Ready from before. The step has to run on the node itself then.
	ThisBoot bool `json:",omitempty"`
	// Version, such as 1.37.3, is the one that the kubelet has to report; empty is any.
	Version string `json:",omitempty"`
	Timeout time.Duration
}

var _ = step.Declare[NodeReady]("node-ready", step.Stays)

func (n NodeReady) Depends(on Dependencies) (unit string) {
	if n.Version != "" {
		on.Version(n)
	}
	on.Node(n)
	return templates.KubeletService
}

func (n NodeReady) OnNodes() []string { return []string{n.Node} }

func (n NodeReady) String() string {
	if n.Condition == "" {
		return fmt.Sprintf("node %s is registered", n.Node)
	}
	return fmt.Sprintf("node %s is %s", n.Node, n.Condition)
}

func (n NodeReady) Within() time.Duration { return n.Timeout }

// Done reads the node once.
func (n NodeReady) Done(ctx context.Context, h *host.Host) (bool, error) {
	if _, err := os.Stat(h.Path(n.As.Cert)); err != nil {
		return false, fmt.Errorf("the kubelet has no client certificate yet: %w", err)
	}
	node, err := GetNode(ctx, h, n.As, n.Node)
	if err != nil {
		return false, err
	}
	if err := hasVersion("the kubelet of "+n.Node, node.Status.NodeInfo.KubeletVersion, n.Version); err != nil {
		return false, err
	}
	if n.ThisBoot {
		if boot, err := step.BootID(h); err != nil || boot != node.Status.NodeInfo.BootID {
			return false, cmp.Or(err, errors.New("its kubelet has not reported since the host was started"))
		}
	}
	if n.Condition == "" {
		if node.Spec.PodCIDR == "" {
			return false, errors.New("it has no pod subnet yet, which the controller manager assigns")
		}
		return true, nil
	}
	return node.Status.Conditions.IsTrue(n.Condition)
}

// Resolves waits until a DNS server resolves a name.
type Resolves struct {
	step.Waits
	As      kube.Credentials // to read the state of the server's pods if it does not answer
	Server  netip.AddrPort
	Name    string // fully qualified, with a dot at the end
	Timeout time.Duration
}

var _ = step.Declare[Resolves]("resolves", step.Stays)

func (r Resolves) Depends(on Dependencies) (unit string) { return on.DNS(r) }

func (Resolves) OnNodes() []string { return nil }

func (r Resolves) String() string        { return fmt.Sprintf("%s resolves at %s", r.Name, r.Server) }
func (r Resolves) Within() time.Duration { return r.Timeout }

// Done sends one query, with a timeout of one second.
func (r Resolves) Done(ctx context.Context, h *host.Host) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found, err := h.Net().Resolve(ctx, r.Server, r.Name)
	return len(found) > 0, err
}

// Answers waits until a URL returns 200.
type Answers struct {
	step.Waits
	URL string
	// Text has to be in the answer.
	Text    string `json:",omitempty"`
	Timeout time.Duration
}

var _ = step.Declare[Answers]("answers", step.Stays)

func (Answers) Depends(on Dependencies) (unit string) { return on.Services() }

func (a Answers) String() string        { return a.URL + " answers" }
func (a Answers) Within() time.Duration { return a.Timeout }

// Done sends one request over a new connection, with a timeout of two seconds.
func (a Answers) Done(ctx context.Context, h *host.Host) (bool, error) {
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: h.Net().Dial}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.URL, nil)
	if err != nil {
		return false, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return false, fmt.Errorf("HTTP status %s", resp.Status)
	}
	if a.Text == "" {
		return true, nil
	}
	const most = 16 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, most))
	if err == nil && !strings.Contains(string(body), a.Text) {
		err = fmt.Errorf("the answer has no %s yet", a.Text)
	}
	return err == nil, err
}

// Healthy waits until a health check, which is a program of the host, exits with 0.
type Healthy struct {
	step.Waits
	Argv []string
	// URLs are requested first. The program runs only if one of them does not return 200:
	// it can explain that, but takes longer to start than a healthy service to answer.
	URLs    []string `json:",omitempty"`
	Unit    string   // the unit that the program checks, whose log is the evidence
	Timeout time.Duration
}

var _ = step.Declare[Healthy]("healthy", step.Stays)

func (p Healthy) Depends(on Dependencies) (unit string) {
	on.Unit(p.Unit)
	return p.Unit
}

func (p Healthy) UnitNames() []string { return []string{p.Unit} }

func (p Healthy) String() string        { return strings.Join(p.Argv, " ") + " succeeds" }
func (p Healthy) Within() time.Duration { return p.Timeout }

// Done requests the URLs, and runs the program once if they do not suffice.
func (p Healthy) Done(ctx context.Context, h *host.Host) (bool, error) {
	fails := func(url string) bool {
		answers, _ := Answers{URL: url}.Done(ctx, h)
		return !answers
	}
	if len(p.URLs) > 0 && !slices.ContainsFunc(p.URLs, fails) {
		return true, nil
	}
	_, err := h.Exec.Run(ctx, nil, p.Argv...)
	if step.ExitCode(err) != 0 {
		return false, fmt.Errorf("not yet: %w", err)
	}
	return err == nil, err
}
