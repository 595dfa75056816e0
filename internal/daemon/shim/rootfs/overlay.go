// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"fmt"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

const lowerdir = "lowerdir="

// mountOverlay mounts image layers on top of each other. With about forty layers,
// their paths are longer than the page that mount(2) accepts. Then it uses paths
// relative to the directory that all have in common.
func mountOverlay(m api.Mount, o options, root, target string) error {
	i := slices.IndexFunc(o.data, func(d string) bool { return strings.HasPrefix(d, lowerdir) })
	long := len(strings.Join(o.data, ",")) >= os.Getpagesize()
	if i < 0 || !long && !o.mapped() {
		return o.mount(m, target)
	}
	lower := strings.Split(strings.TrimPrefix(o.data[i], lowerdir), ":")
	dir := parent(lower)
	if dir == "/" || dir == "." {
		return fmt.Errorf("the layers %s have no directory in common", lower)
	}
	for i := range lower {
		lower[i] = strings.TrimPrefix(lower[i], dir+"/")
	}
	o.data[i] = lowerdir + strings.Join(lower, ":")
	if o.mapped() {
		// Overlay itself does not support mapped owners, only the layers below
		// it.
		mapped := layers(root)
		if err := mountMapped(dir, mapped, o); err != nil {
			return err
		}
		defer removeLayers(root) //nolint:errcheck // Unmount repeats it; overlay keeps the layers mounted
		dir = mapped
	}
	return in(dir, func() error { return o.mount(m, target) })
}

// layers returns the directory of the mapped image layers while a root file
// system is mounted on top of them. Unmount removes it too, in case Mount was
// killed.
func layers(root string) string { return root + ".layers" }

// parent returns the deepest directory that contains all others.
func parent(dirs []string) string {
	p := path.Dir(dirs[0])
	for _, d := range dirs[1:] {
		for p != "/" && p != "." && !strings.HasPrefix(d, p+"/") {
			p = path.Dir(p)
		}
	}
	return p
}

// in runs f in another working directory, which on Linux belongs to a thread.
func in(dir string, f func() error) error {
	done := make(chan error)
	go func() {
		// Never unlocked: the thread ends with the goroutine, so that nothing
		// else runs in this directory.
		runtime.LockOSThread()
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Chdir(dir)
		}
		if err != nil {
			done <- fmt.Errorf("change to %s: %w", dir, err)
			return
		}
		done <- f()
	}()
	return <-done
}
