// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	api "github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// ArchitectureError reports that a host cannot run the programs of the bundle.
type ArchitectureError struct{ Machine string }

func (e *ArchitectureError) Error() string {
	return fmt.Sprintf("its processor is %s, and the bundle has no binaries for it: use a bundle for %s (`muster help bundle-guide`), or another host",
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
	// process is the program if sumScript has started it; else nil.
	process *ssh.Session
}

// installed reports whether the host has the program of the bundle.
func (n node) installed() bool { return n.file.Name != "" && n.sum == n.file.SHA256 }

// lookForNode returns the muster-node of a host. It needs to become root on the host. If the program is
// installed, the caller must go on to Host: a muster-node that gets no call exits after some minutes.
func (p *Pool) lookForNode(ctx context.Context, name string) (node, error) {
	return p.host(name).node.get(ctx, func() (node, error) {
		link, err := p.Link(ctx, name)
		if err != nil {
			return node{}, err
		}
		watched, _, stop := watch(ctx, p.timeout(answerTimeout), "reading the checksum of muster-node")
		defer stop()
		found, err := p.compareNode(watched, link)
		return found, silent(watched, err)
	})
}

// sumScript prints the SHA-256 of muster-node: the one that it has noted for the file as it is now, or else that
// of its content. If that is one of the bundle's, the line ends with " started" and the script becomes the program, which
// saves the three round trips of another command. Arguments: the file, host.SumsPath, and the sums of the bundle.
const sumScript = `id=$(stat -c '%d %i %s %.9Y %.9Z' -- "$1" 2> /dev/null | tr -d .,)
sum=$(grep -o "[{,].$id.:.[0-9a-f]*" "$2" 2> /dev/null | tail -c 65)
[ ${#sum} = 64 ] || sum=$(sha256sum "$1") || exit
sum=${sum%% *}
case " $3 " in *" $sum "*) echo "$sum started"; exec "$1" serve; esac
echo "$sum"`

// maxSumLine limits what is read of sumScript's line, in bytes.
const maxSumLine = 256

func (p *Pool) compareNode(ctx context.Context, link *ssh.Conn) (node, error) {
	programs := nodePrograms(p.Bundle)
	var sums []string
	for _, file := range programs {
		sums = append(sums, file.SHA256)
	}
	life, detach := outliving(ctx)
	defer detach()
	script := remote.Cmd{Name: "muster-node", Argv: []string{"sh", "-c", sumScript, "muster-sum", nodePath, api.SumsPath, strings.Join(sums, " ")}}
	process, err := link.Start(life, script)
	if err != nil {
		return node{}, err
	}
	sum, rest, _ := strings.Cut(readLine(process), " ")
	for _, file := range programs {
		if file.SHA256 == sum && rest == "started" {
			return node{sum, file, process}, nil
		}
	}
	defer process.Close()
	if err := process.Wait(); errors.As(err, new(*remote.ExitError)) {
		sum = "" // sha256sum ran and found nothing
	} else if err != nil {
		return node{}, err
	}
	file, err := nodeFor(ctx, link, programs, sum)
	return node{sum: sum, file: file}, err
}

// readLine returns what r has before a newline or an error. It reads nothing after the newline.
func readLine(r io.Reader) string {
	var line []byte
	for b := make([]byte, 1); len(line) < maxSumLine; line = append(line, b[0]) {
		if _, err := io.ReadFull(r, b); err != nil || b[0] == '\n' {
			break
		}
	}
	return string(line)
}

// nodeFor returns the one of programs that a host needs. The host's architecture is only read
// if the host does not have one of them already, which sum, its checksum, shows.
func nodeFor(ctx context.Context, link *ssh.Conn, programs map[string]bundle.File, sum string) (bundle.File, error) {
	for _, file := range programs {
		if file.SHA256 == sum {
			return file, nil
		}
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

// Architectures returns those of the hosts that it reaches, as Go names them, and the errors of the others.
// It needs no bundle.
func (p *Pool) Architectures(ctx context.Context) ([]string, error) {
	var names []string
	for _, h := range p.Inventory.Hosts {
		names = append(names, h.Name)
	}
	var mu sync.Mutex
	found := map[string]bool{}
	err := each(names, func(name string) error {
		out, err := p.Run(ctx, name, "uname", "-m")
		if err != nil {
			return err
		}
		machine := strings.TrimSpace(string(out))
		if architectures[machine] == "" {
			return &ArchitectureError{machine}
		}
		mu.Lock()
		defer mu.Unlock()
		found[architectures[machine]] = true
		return nil
	})
	return slices.Sorted(maps.Keys(found)), err
}

// nodePrograms returns the bundle's muster-node for each architecture that it has one for.
func nodePrograms(b *bundle.Bundle) map[string]bundle.File {
	programs := map[string]bundle.File{}
	if b == nil {
		return programs
	}
	for _, arch := range bundle.Architectures() {
		artifact, err := b.Lookup(bundle.NameFor("muster-node", arch))
		if err != nil {
			continue
		}
		if file, ok := artifact.File("muster-node"); ok {
			programs[arch] = file
		}
	}
	return programs
}
