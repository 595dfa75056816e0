// SPDX-License-Identifier: Apache-2.0

package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-project/muster/bundle"
	api "github.com/muster-project/muster/host"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// ArchitectureError reports that a host cannot run the programs of the bundle.
type ArchitectureError struct{ Machine string }

func (e *ArchitectureError) Error() string {
	return fmt.Sprintf("its processor is %s, and the bundle has no programs for it: use a bundle for %s (docs/bundle.md), or another host",
		e.Machine, cmp.Or(architectures[e.Machine], strings.Join(bundle.Architectures(), " or ")))
}

// ExitCode returns the exit code for hosts that fail the checks.
func (e *ArchitectureError) ExitCode() int { return 2 }

// architectures maps what `uname -m` prints to the names in Go.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64"}

// node is the muster-node of a host.
type node struct {
	sum  string      // hex SHA-256 of the program that the host has; empty if it has none
	file bundle.File // of the bundle, for the host's architecture
}

// installed reports whether the host has the program of the bundle.
func (n node) installed() bool { return n.file.Name != "" && n.sum == n.file.SHA256 }

// lookForNode returns the muster-node of a host. It needs to become root on the host.
func (p *Pool) lookForNode(ctx context.Context, name string) (node, error) {
	return p.host(name).node.get(ctx, func() (node, error) {
		if _, err := p.Link(ctx, name); err != nil {
			return node{}, err
		}
		watched, _, stop := watch(ctx, p.timeout(answerTimeout), "reading the checksum of muster-node")
		defer stop()
		found, err := p.compareNode(watched, name)
		return found, silent(watched, err)
	})
}

// sumScript prints the SHA-256 of a file: the one that muster-node has noted for the file as it is now, or else that
// of its content. Arguments: the file, and host.SumsPath.
const sumScript = `id=$(stat -c '%d %i %s %.9Y %.9Z' -- "$1" 2> /dev/null | tr -d .,)
known=$(grep -o "[{,].$id.:.[0-9a-f]*" "$2" 2> /dev/null | tail -c 65)
if [ ${#known} = 64 ]; then echo "$known  $1"; else sha256sum "$1"; fi`

func (p *Pool) compareNode(ctx context.Context, name string) (node, error) {
	out, err := p.Run(ctx, name, "sh", "-c", sumScript, "muster-sum", nodePath, api.SumsPath)
	var sudo *ssh.SudoError
	var exit *remote.ExitError
	sum, _, _ := strings.Cut(string(out), " ")
	if !errors.As(err, &sudo) && errors.As(err, &exit) {
		sum, err = "", nil // sha256sum ran and found nothing
	}
	if err != nil {
		return node{}, err
	}
	file, err := p.nodeFor(ctx, name, sum)
	return node{sum, file}, err
}

// nodeFor returns the bundle's muster-node for a host. The host's architecture is only read
// if the host does not have one of them already, which sum, its checksum, shows.
func (p *Pool) nodeFor(ctx context.Context, name, sum string) (bundle.File, error) {
	programs := map[string]bundle.File{}
	for _, arch := range bundle.Architectures() {
		file, ok := p.nodeOf(arch)
		if ok && file.SHA256 == sum {
			return file, nil
		}
		if ok {
			programs[arch] = file
		}
	}
	link, err := p.Link(ctx, name)
	if err != nil {
		return bundle.File{}, err
	}
	machine := "x86_64" // a host without uname fails the checks later
	if result, err := link.Run(ctx, remote.Cmd{Argv: []string{"uname", "-m"}}); err == nil {
		machine = strings.TrimSpace(string(result.Stdout))
	}
	file, ok := programs[architectures[machine]]
	if !ok && (len(programs) > 0 || architectures[machine] == "") {
		return bundle.File{}, &ArchitectureError{machine}
	}
	return file, nil // without a name if the bundle has none at all, which upload reports
}

// nodeOf returns the bundle's muster-node for an architecture, if it has one.
func (p *Pool) nodeOf(arch string) (bundle.File, bool) {
	artifact, err := p.Bundle.Lookup(bundle.NameFor("muster-node", arch))
	if err != nil {
		return bundle.File{}, false
	}
	return artifact.File("muster-node")
}
