// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

// helmHome is the directory of one run of helm. It is in memory.
type helmHome struct {
	Chart
	host *host.Host
	dir  string
	err  error // of all writes
}

func (c Chart) home(h *host.Host) *helmHome {
	return &helmHome{Chart: c, host: h, dir: hoststep.CheckDir + "/helm-" + rand.Text()}
}

// helm runs a command that needs only the release.
func (c Chart) helm(ctx context.Context, h *host.Host, args ...string) ([]byte, error) {
	home := c.home(h)
	defer os.RemoveAll(h.Path(home.dir))
	return home.run(ctx, args...)
}

// withChart runs a command with the chart and its values as the last arguments.
func (c Chart) withChart(ctx context.Context, h *host.Host, args ...string) ([]byte, error) {
	home := c.home(h)
	defer os.RemoveAll(h.Path(home.dir))
	source, err := home.source(ctx)
	if err != nil {
		return nil, err
	}
	for i, text := range c.Values {
		source = append(source, "--values="+home.write(fmt.Sprintf("values-%d.yaml", i+1), []byte(text)))
	}
	return home.run(ctx, slices.Concat(args, source)...)
}

// write returns the path of the file.
func (h *helmHome) write(name string, content []byte) string {
	h.err = errors.Join(h.err, h.host.WriteFile(h.dir+"/"+name, 0o600, "", bytes.NewReader(content)))
	return h.host.Path(h.dir + "/" + name)
}

// source returns the arguments that name the chart. A password is passed in files, as all users can read a command line.
func (h *helmHome) source(ctx context.Context) ([]string, error) {
	if h.Archive != nil {
		return []string{h.write("chart.tgz", h.Archive)}, nil
	}
	args, ca := slices.Clone(h.Source), ""
	if h.CA != "" {
		ca = h.write("ca.crt", []byte(h.CA))
		args = append(args, "--ca-file="+ca)
	}
	if h.Password == "" {
		return args, nil
	}
	if reference, is := strings.CutPrefix(args[0], "oci://"); is {
		registry, _, _ := strings.Cut(reference, "/")
		login := base64.StdEncoding.EncodeToString([]byte(h.User + ":" + string(h.Password)))
		return append(args, "--registry-config="+h.write("registries.json", fmt.Appendf(nil, `{"auths": {%q: {"auth": %q}}}`, registry, login))), nil
	}
	const repositories = "repositories: [{name: private, url: %q, username: %q, password: %q, caFile: %q}]"
	server := strings.TrimPrefix(args[1], "--repo=")
	args[0] = "private/" + args[0]
	args[1] = "--repository-config=" + h.write("repositories.yaml", fmt.Appendf(nil, repositories, server, h.User, string(h.Password), ca))
	if out, err := h.run(ctx, "repo", "update", args[1]); err != nil {
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		return nil, fmt.Errorf("%w: %s", err, strings.TrimSpace(lines[len(lines)-1]))
	}
	return args, nil
}

func (h *helmHome) run(ctx context.Context, args ...string) ([]byte, error) {
	kubeconfig, err := templates.Kubeconfig{
		Cluster: "own", User: step.FieldManager, Server: h.As.Server, CAFile: h.As.CA, ClientCertFile: h.As.Cert, ClientKeyFile: h.As.Key,
	}.Render()
	env := []string{"env", "-i", "HOME=" + h.host.Path(h.dir), "KUBECONFIG=" + h.write("kubeconfig", kubeconfig)}
	if err := errors.Join(err, h.err); err != nil {
		return nil, err
	}
	out, err := h.host.Exec.Run(ctx, nil, slices.Concat(env, h.Env, []string{h.host.Path(helmProgram)}, args, []string{"--namespace=" + h.Namespace})...)
	if err != nil {
		return out, fmt.Errorf("helm %s: %s", args[0], h.redacted(step.CommandCause(err)))
	}
	return out, nil
}

// redacted removes the decrypted values from a message. Very short ones would match its own words.
func (c Chart) redacted(message string) string {
	const shortest = 4
	var all []string
	for _, i := range c.Decrypted {
		var root yaml.Node
		_ = yaml.Unmarshal([]byte(c.Values[i]), &root) // sops has written it
		all = append(all, spellings(&root)...)
	}
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	for _, text := range all {
		if len(text) >= shortest {
			message = strings.ReplaceAll(message, text, "***")
		}
	}
	return message
}

// spellings returns each value below a node in the forms in which an error may quote it.
func spellings(n *yaml.Node) []string {
	all := append(strings.Split(n.Value, "\n"), strings.Trim(strconv.Quote(n.Value), `"`), base64.StdEncoding.EncodeToString([]byte(n.Value)))
	for i, below := range n.Content {
		if n.Kind != yaml.MappingNode || i%2 == 1 {
			all = append(all, spellings(below)...)
		}
	}
	return all
}
