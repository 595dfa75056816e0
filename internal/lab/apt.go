// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/system/computer"
)

// Packages lists the Debian packages that a lab needs on this computer, sorted.
func Packages() []string {
	driver, _ := computer.BestDriver() // Up reports the error
	return computer.Packages(driver.Tools())
}

// stableSuite is the release of Debian that has the kernel's source. It is also the
// default system on a computer that does not run Debian.
const stableSuite = "trixie"

// mirrors are the package sources that a root image is made from, as lines of
// sources.list, and the name of the release that they have in common. Without lines,
// mmdebstrap uses Debian's public mirror.
type mirrors struct {
	suite string
	lines []string
}

// of returns the sources of a release of Debian in the same archive; of m's own for "".
func (m mirrors) of(suite string) mirrors {
	if suite == "" || suite == m.suite {
		return m
	}
	if len(m.lines) == 0 {
		return mirrors{suite: suite}
	}
	archive := strings.Fields(m.lines[0])[1]
	return mirrors{suite, []string{"deb " + archive + " " + suite + " main"}}
}

// indexFormat asks apt for what mirrors needs, one line per index.
const indexFormat = "$(CREATED_BY)|$(ORIGIN)|$(COMPONENT)|$(CODENAME)|$(REPO_URI)|$(RELEASE)"

// findMirrors reads this computer's own apt configuration: it names mirrors
// that work here, if it has Debian's.
func findMirrors(ctx context.Context) (mirrors, error) {
	out, err := output(ctx, "apt-get", "indextargets", "--format", indexFormat)
	if err != nil {
		return mirrors{}, err
	}
	if found, err := parseMirrors(out); err == nil {
		return found, nil
	}
	return mirrors{suite: stableSuite}, checkKeyring(computer.DebianKeyring)
}

// signsStable matches the names of the keys that sign stableSuite: its own, and that of the release before.
var signsStable = regexp.MustCompile(`Debian Archive Automatic Signing Key \((12/bookworm|13/trixie)\)`)

// checkKeyring returns an error if a keyring is too old for stableSuite, as that of Ubuntu 22.04 is.
func checkKeyring(file string) error {
	keys, err := os.ReadFile(file)
	if err != nil || signsStable.Match(keys) {
		return err
	}
	return fmt.Errorf("%s lacks the keys of Debian 13, from which the machines are built: download the package from "+
		"https://packages.debian.org/%s/all/debian-archive-keyring/download, and install it with `sudo dpkg -i`", file, stableSuite)
}

// parseMirrors picks Debian's own main archive with its updates from the
// output of apt-get indextargets.
func parseMirrors(out string) (mirrors, error) {
	var found mirrors
	var updates []string
	for line := range strings.Lines(out) {
		f := strings.Split(strings.TrimSpace(line), "|")
		if len(f) != 6 || f[0] != "Packages" || f[1] != "Debian" || f[2] != "main" {
			continue
		}
		source := "deb " + f[4] + " " + f[5] + " main"
		switch _, kind, _ := strings.Cut(f[3], "-"); kind {
		case "":
			if found.suite == "" {
				found.suite = f[3]
				found.lines = append(found.lines, source)
			}
		case "updates", "security":
			updates = append(updates, source)
		}
	}
	if found.suite == "" {
		return found, errors.New("apt lists no release of Debian")
	}
	for _, u := range updates {
		if strings.Contains(u, " "+found.suite+"-") && !slices.Contains(found.lines, u) {
			found.lines = append(found.lines, u)
		}
	}
	return found, nil
}

// output runs a program and returns its output. The error has the end of its
// standard error.
func output(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(cmd.Environ(), "LC_ALL=C")
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		// Not wrapped: muster's own exit code is not that program's.
		return "", fmt.Errorf("run %s: %s: %s", argv[0], err.Error(), lastLines(errs.String(), 5))
	}
	return out.String(), nil
}

// lastLines returns the end of a program's output on one line.
func lastLines(s string, n int) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], " / ")
}
