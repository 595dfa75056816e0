// SPDX-License-Identifier: Apache-2.0

package build

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/system/computer"
)

// workshop has what makers need: directories, tools and their versions.
type workshop struct {
	source  string // root of muster's source tree
	cache   string
	goCache string

	goVersion string // such as go1.26.8
	ccVersion string // first line of `gcc --version`; empty without gcc

	arch          string            // of the programs; empty: that of this computer
	crossVersions map[string]string // ccVersion of the compilers for others
}

func newWorkshop(ctx context.Context, o Options) (*workshop, error) {
	w := &workshop{source: o.Source, cache: o.Cache, goCache: o.GoCache}
	// Which tools are needed depends on what is in the cache.
	if _, err := exec.LookPath("go"); err == nil {
		version, err := w.output(ctx, w.goEnv(false), w.source, "go", "env", "GOVERSION")
		if err != nil {
			return nil, err
		}
		w.goVersion = strings.TrimSpace(version)
	}
	if _, err := exec.LookPath("gcc"); err == nil && runtime.GOOS == "linux" {
		cc, err := w.output(ctx, nil, w.source, "gcc", "--version")
		if err != nil {
			return nil, err
		}
		w.ccVersion, _, _ = strings.Cut(cc, "\n")
	}
	w.crossVersions = map[string]string{}
	for _, arch := range bundle.Architectures() {
		compiler := w.on(arch).cc()
		if _, err := exec.LookPath(compiler); err != nil || arch == runtime.GOARCH {
			continue
		}
		cc, err := w.output(ctx, nil, w.source, compiler, "--version")
		if err != nil {
			return nil, err
		}
		w.crossVersions[arch], _, _ = strings.Cut(cc, "\n")
	}
	return w, nil
}

// goEnv returns the environment of a Go build beside the user's own, which only
// decides where modules come from. It sets everything that could change the
// result, so that the user's `go env -w` cannot.
func (w *workshop) goEnv(cgo bool) []string {
	env := []string{"GOFLAGS=-mod=readonly", "GOWORK=off", "GOEXPERIMENT=", "GOAMD64=v1", "GOARM64=v8.0", "GODEBUG=", "GOFIPS140=off", "GOOS=linux", "CGO_ENABLED=0"}
	if cgo {
		env[len(env)-1] = "CGO_ENABLED=1"
		env = append(env, "CC="+w.cc(), "CGO_CFLAGS=-O2", "CGO_LDFLAGS=", "CGO_CPPFLAGS=")
	}
	if w.arch != "" {
		env = append(env, "GOARCH="+w.arch)
	}
	if os.Getenv("GOGC") == "" { // the compiler spends much of its time collecting garbage
		env = append(env, "GOGC=400", "GOMEMLIMIT=2GiB")
	}
	if w.goCache != "" {
		env = append(env, "GOCACHE="+w.goCache)
	}
	return env
}

// moduleDir returns the directory of the module cache with a module that the one in dir requires. It
// downloads the module, as `go list` does not.
func (w *workshop) moduleDir(ctx context.Context, dir, module string) (string, error) {
	if _, err := w.output(ctx, w.goEnv(false), dir, "go", "mod", "download", "--", module); err != nil {
		return "", err
	}
	found, err := w.output(ctx, w.goEnv(false), dir, "go", "list", "-m", "-f", "{{.Dir}}", "--", module)
	return strings.TrimSpace(found), err
}

// lastLines is how much of a failed command's output its error has: a compiler
// prints its errors last.
const lastLines = 20

// killAfter is how long a command may take to end after its context.
const killAfter = 5 * time.Second

// output runs a command in dir and returns its output. When ctx ends, it ends the
// command and all its children.
func (w *workshop) output(ctx context.Context, env []string, dir, name string, args ...string) (string, error) {
	var out, errOut bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errOut
	cmd.Env = append(os.Environ(), env...)
	// The go command starts compilers, which must end with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = killAfter
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		return "", fmt.Errorf("run %s in %s: %w%s", strings.Join(append([]string{name}, args...), " "), dir, err, tail(errOut.String()))
	}
	return out.String(), nil
}

func tail(text string) string {
	text = strings.TrimSpace(text)
	if text == "" {
		return ""
	}
	lines := strings.Split(text, "\n")
	return ":\n" + strings.Join(lines[max(0, len(lines)-lastLines):], "\n")
}

// temp creates an empty directory in the cache: on the same disk as the results,
// because /tmp may be small.
func (w *workshop) temp() (dir string, remove func(), err error) {
	parent := filepath.Join(w.cache, "tmp")
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", nil, fmt.Errorf("create a build directory: %w", err)
	}
	dir, err = os.MkdirTemp(parent, "")
	if err != nil {
		return "", nil, fmt.Errorf("create a build directory: %w", err)
	}
	return dir, func() { os.RemoveAll(dir) }, nil
}

// tool is a program or library that must be installed to build.
type tool struct {
	command   string // found in PATH; or
	pkgConfig string // known to pkg-config
	debian    string // the Debian package that has it
}

// The tools that makers need.
func goTool() tool    { return tool{command: "go", debian: "golang (1.26 or newer)"} }
func ccTools() []tool { return []tool{{command: "gcc", debian: "gcc libc6-dev"}} }
func debTools() []tool {
	return []tool{{command: "apt-get", debian: "apt"}, {command: "dpkg-deb", debian: "dpkg"}}
}

// Packages returns the Debian packages that are needed to build every artifact,
// beside Go itself.
func Packages() []string {
	return computer.Packages(computer.BundleTools())
}

// missing returns an error that names all missing tools of the recipes.
func (w *workshop) missing(ctx context.Context, recipes []recipe) error {
	var errs []error
	seen := map[tool]bool{}
	for _, r := range recipes {
		for _, t := range r.tools() {
			if seen[t] {
				continue
			}
			seen[t] = true
			if t != goTool() && runtime.GOOS != "linux" {
				return fmt.Errorf("%s can be compiled only on Linux: let `muster bundle build --download` reach its release files or a mirror (`muster help install`), or build the bundle on Linux", r.name)
			}
			if !w.has(ctx, t) {
				errs = append(errs, fmt.Errorf("%s needs %s%s, which is not installed: %s", r.name, t.command, t.pkgConfig, computer.InstallAdvice(t.debian)))
			}
		}
	}
	return errors.Join(errs...)
}

func (w *workshop) has(ctx context.Context, t tool) bool {
	if t.pkgConfig == "" {
		_, err := exec.LookPath(t.command)
		return err == nil
	}
	// Without pkg-config itself the library is not found either; the remedy is
	// the same.
	_, err := w.output(ctx, nil, w.source, "pkg-config", "--exists", t.pkgConfig)
	return err == nil
}

// space returns an error if the recipes need more disk space than there is.
func (w *workshop) space(recipes []recipe) error {
	var need int64
	for _, r := range recipes {
		need += r.diskMiB
	}
	var disk syscall.Statfs_t
	if err := syscall.Statfs(w.cache, &disk); err != nil {
		return fmt.Errorf("read the free space of %s: %w", w.cache, err)
	}
	free := int64(disk.Bavail) * int64(disk.Bsize) >> 20
	if free < need {
		return fmt.Errorf("building %s takes up to %d MiB with Go's build cache, and the disk of %s has %d MiB free: free some, or set XDG_CACHE_HOME to a place on another disk",
			strings.Join(names(recipes), " "), need, w.cache, free)
	}
	return nil
}
