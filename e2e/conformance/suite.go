// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// architecture of the lab's machines is that of this computer.
const architecture = runtime.GOARCH

// suite is what was built from the module of the tests, in a directory of the
// cache that is named after all it was built from.
type suite struct {
	key string
	dir string
}

func (s suite) program() string { return filepath.Join(s.dir, "e2e.test") }
func (s suite) images() string  { return filepath.Join(s.dir, "images.tar") }

// suiteRecipe changes when buildSuite does something else.
const suiteRecipe = "2"

// suiteModule is the directory of the tests' module in muster's source tree.
const suiteModule = "e2e/conformance/suite"

// goProgram is a program in the images.
type goProgram struct {
	name   string
	module string // directory in muster's source tree
	pkg    string
}

func imagePrograms() []goProgram {
	const images = "k8s.io/kubernetes/test/images/"
	return []goProgram{
		{"agnhost", suiteModule, images + "agnhost"},
		{"nnp", suiteModule, images + "nonewprivs"},
		{"regression-issue-74839", suiteModule, images + "regression-issue-74839"},
		{"sample-apiserver", suiteModule, "k8s.io/sample-apiserver"},
		{"coredns", "internal/bundle/modules/coredns", "."},
		{"etcd", "internal/bundle/modules/etcd", "go.etcd.io/etcd/server/v3"},
	}
}

// linkerFlags set the version that the tests take themselves for: that of suite/go.mod,
// which is the newest that muster installs.
func linkerFlags() string {
	flags := []string{"-s", "-w", "-buildid="}
	major, minor, _ := strings.Cut(kubernetes.Newest().Minor(), ".")
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		flags = append(flags, "-X", pkg+".gitVersion=v"+kubernetes.Newest().Version, "-X", pkg+".gitMajor="+major, "-X", pkg+".gitMinor="+minor)
	}
	return strings.Join(flags, " ")
}

// openSuite finds the tests in the cache, or builds them, which takes minutes.
// root is muster's source tree.
func openSuite(ctx context.Context, cache, root string, say func(string, ...any)) (suite, error) {
	key, err := suiteKey(ctx, root)
	if err != nil {
		return suite{}, err
	}
	s := suite{key: key, dir: filepath.Join(cache, "suite-"+key)}
	now := time.Now()
	if err := os.Chtimes(s.dir, now, now); err == nil {
		return s, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return suite{}, err
	}
	say("building Kubernetes' tests: on two cores it takes ten minutes, once")
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return suite{}, fmt.Errorf("make the cache: %w", err)
	}
	half, err := os.MkdirTemp(cache, ".suite-")
	if err != nil {
		return suite{}, fmt.Errorf("make a place for the tests: %w", err)
	}
	defer os.RemoveAll(half)
	if err := buildSuite(ctx, suite{dir: half}, root); err != nil {
		return suite{}, fmt.Errorf("build Kubernetes' tests: %w", err)
	}
	if err := os.Rename(half, s.dir); err != nil {
		return suite{}, fmt.Errorf("keep Kubernetes' tests: %w", err)
	}
	return s, prune(cache, "suite-*", 2)
}

func suiteKey(ctx context.Context, root string) (string, error) {
	version, err := program.Output(exec.CommandContext(ctx, "go", "env", "GOVERSION"))
	if err != nil {
		return "", err
	}
	h := sha256.New()
	fmt.Fprintf(h, "%s\n%s\n%s\n%s\n%q\n", suiteRecipe, version, linkerFlags(), rootScript, rootPackages())
	fmt.Fprintf(h, "%v\n%v\n", imageConfigs(), imagePrograms())
	for _, p := range imagePrograms() {
		raw, err := os.ReadFile(filepath.Join(root, p.module, "go.mod"))
		if err != nil {
			return "", fmt.Errorf("read the module of %s: %w", p.name, err)
		}
		fmt.Fprintf(h, "%x\n", sha256.Sum256(raw))
	}
	return hex.EncodeToString(h.Sum(nil))[:16], nil
}

// buildSuite fills the directory of s. The programs of images are static: what
// libraries their root has is none of their business.
func buildSuite(ctx context.Context, s suite, root string) error {
	work, err := os.MkdirTemp(s.dir, "work-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	goTool := func(module string, args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Dir = filepath.Join(root, module)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace -buildvcs=false", "GOWORK=off")
		return program.Output(cmd)
	}
	if _, err := goTool(suiteModule, "test", "-c", "-vet=off", "-ldflags="+linkerFlags(), "-o", s.program(), "k8s.io/kubernetes/test/e2e"); err != nil {
		return err
	}
	for _, p := range imagePrograms() {
		if _, err := goTool(p.module, "build", "-ldflags="+linkerFlags(), "-o", filepath.Join(work, p.name), p.pkg); err != nil {
			return err
		}
	}
	source, err := goTool(suiteModule, "list", "-m", "-f", "{{.Dir}}", "k8s.io/kubernetes")
	if err != nil {
		return err
	}
	if err := makeRoot(ctx, work, strings.TrimSpace(string(source))); err != nil {
		return fmt.Errorf("make the root of the images: %w", err)
	}
	names, err := s.imageNames(ctx)
	if err != nil {
		return err
	}
	return makeImages(work, names, s.images())
}

// imageNames asks the tests what images their pods want.
func (s suite) imageNames(ctx context.Context) ([]string, error) {
	cmd := exec.CommandContext(ctx, s.program(), "--list-images")
	// The list does not depend on who asks.
	cmd.Env = []string{"HOME=" + s.dir}
	out, err := program.Output(cmd)
	if err != nil {
		return nil, err
	}
	names := strings.Fields(string(out))
	slices.Sort(names)
	return names, nil
}

// prune removes all but the last used entries.
func prune(dir, pattern string, keep int) error {
	entries, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		return err
	}
	used := map[string]time.Time{}
	for _, e := range entries {
		if info, err := os.Stat(e); err == nil {
			used[e] = info.ModTime()
		}
	}
	slices.SortFunc(entries, func(a, b string) int { return used[b].Compare(used[a]) })
	for _, e := range entries[min(keep, len(entries)):] {
		if err := os.RemoveAll(e); err != nil {
			return fmt.Errorf("remove an old entry of the cache: %w", err)
		}
	}
	return nil
}
