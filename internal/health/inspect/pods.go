// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// API returns a reader of the cluster's objects, with the administrator's rights. It waits for the first control
// plane that can be reached.
func (c *Cluster) API(ctx context.Context) objects.Getter { return newReader(ctx, c.Inventory, c.Pool) }

// Container names a container of a pod.
type Container struct{ Namespace, Pod, Name string }

// PodLog returns the last lines of a container, each after its time. With previous they are those before its last restart.
func (c *Cluster) PodLog(ctx context.Context, of Container, lines int, previous bool) (string, error) {
	query := url.Values{"container": {of.Name}, "tailLines": {strconv.Itoa(lines)}, "timestamps": {"true"}, "previous": {strconv.FormatBool(previous)}}
	out, err := c.API(ctx).Get(ctx, kube.Object(kube.Pods, of.Namespace, of.Pod)+"/log?"+query.Encode())
	if err != nil {
		return "", fmt.Errorf("read the log of container %s in pod %s/%s: %w", of.Name, of.Namespace, of.Pod, err)
	}
	return string(out), nil
}

// Scripts for a container, which use only what a shell has built in. $0 is a mark, by which the second one finds the first.
const (
	// bestShell starts bash if the image has it. The runtime passes no TERM of the client on.
	bestShell = `export TERM=xterm-256color MUSTER_SHELL="$0.$$."; if command -v bash >/dev/null; then exec bash; fi; exec sh`
	// hangUp sends it SIGHUP if it still runs.
	hangUp = `cd /proc && for p in [0-9]*; do while read -r e || [ -n "$e" ]; do case $e in *"MUSTER_SHELL=$0.$p."*) kill -HUP $p; exit;; esac; ` +
		`done 2>/dev/null <$p/environ; done; true`
)

// Shell starts a shell in a container. It is `kubectl exec` on a control plane whose API server answers, so the
// administrator's key stays there, and the audit log has the request. The caller closes it, also after the end of ctx.
func (c *Cluster) Shell(ctx context.Context, in Container, size remote.Size) (remote.Terminal, error) {
	host, err := query.First(ctx, newReader(ctx, c.Inventory, c.Pool).control, func(ctx context.Context, host string) (string, error) {
		_, err := query.Get(ctx, c.Inventory, []string{host}, c.Pool, kubernetes.ServingPath)
		return host, err
	})
	if err != nil {
		return nil, fmt.Errorf("find an API server that answers: %w", err)
	}
	link, err := c.Pool.Link(ctx, host)
	if err != nil {
		return nil, err
	}
	mark := rand.Text()
	exec := func(script string, flags ...string) []string {
		return query.KubectlCommand(c.Inventory, slices.Concat([]string{"exec"}, flags, []string{"--namespace=" + in.Namespace, "--container=" + in.Name, "pod/" + in.Pod, "--", "sh", "-c", script, mark})...)
	}
	_, err = link.Run(ctx, remote.Cmd{Name: "kubectl exec", Argv: exec("true")})
	if err != nil && strings.Contains(err.Error(), "executable file not found") {
		return nil, fmt.Errorf("the container's image has no sh: `kubectl -n %s debug -it %s --target=%s --image=IMAGE` adds a container with one", in.Namespace, in.Pod, in.Name)
	}
	session, err := link.Start(ctx, remote.Cmd{Name: "kubectl exec", Argv: exec(bestShell, "--stdin", "--tty"), Terminal: size})
	if err != nil {
		return nil, err
	}
	return shell{session, func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), query.Timeout)
		defer cancel()
		_, err := link.Run(ctx, remote.Cmd{Name: "hang up the shell", Argv: exec(hangUp)})
		return err
	}}, nil
}

// shell is bestShell in a container. The runtime keeps its terminal open when kubectl ends, so the shell and its programs
// would run as long as the container.
type shell struct {
	remote.Terminal
	hangUp func() error
}

// Close hangs the shell up, unless it has ended well. Another exit code may be that of a kubectl that has lost the API server.
func (s shell) Close() error {
	err := s.Terminal.Close()
	if s.Wait() == nil {
		return err
	}
	return errors.Join(err, s.hangUp())
}

// longestExplanation is the size of the longest answer of a proxier, in bytes: some 30,000 endpoints.
const longestExplanation = 4 << 20

// Explain returns how the proxier of a node forwards a Service, and why: a text for people.
func (c *Cluster) Explain(ctx context.Context, node, namespace, name string) (string, error) {
	wrap := func(err error) error {
		return fmt.Errorf("request the explanation of muster-proxier on %s: %w", node, err)
	}
	link, err := c.Pool.Link(ctx, node)
	if err != nil {
		return "", wrap(err)
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return Connect(ctx, link, netip.MustParseAddrPort(templates.ProxyMetrics))
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+templates.ProxyMetrics+"/debug/explain?service="+url.QueryEscape(namespace+"/"+name), nil)
	if err != nil {
		return "", wrap(err)
	}
	answer, err := transport.RoundTrip(request) // which follows no redirect
	if err != nil {
		return "", wrap(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(http.MaxBytesReader(nil, answer.Body, longestExplanation))
	switch {
	case err != nil:
		return "", wrap(err)
	case answer.StatusCode == http.StatusNotFound:
		return "The proxier forwards nothing for this Service. That is right if it is headless, or of type ExternalName.", nil
	case answer.StatusCode != http.StatusOK:
		return "", wrap(fmt.Errorf("%s: %.200s", answer.Status, strings.TrimSpace(string(text))))
	}
	return string(text), nil
}
