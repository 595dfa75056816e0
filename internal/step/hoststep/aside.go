// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Aside moves a file or directory out of the way of the cluster, by renaming it. A reset
// renames it back.
type Aside struct{ Path string }

var _ = step.Declare[Aside]("aside", step.ReasonOther)

func (a Aside) String() string { return fmt.Sprintf("move %s aside to %s", a.Path, AsidePath(a.Path)) }

// Touches returns the path as one that is moved, not overwritten.
func (a Aside) Touches() []step.Touch { return []step.Touch{{Kind: step.TouchMoved, Name: a.Path}} }

// AsidePath returns the path to which Aside moves a file.
func AsidePath(path string) string { return path + ".before-muster" }

// Done reports whether the path does not exist.
func (a Aside) Done(ctx context.Context, h *host.Host) (bool, error) {
	return step.Absent{Path: a.Path}.Done(ctx, h)
}

// Do renames the file. It returns an error if the new name is taken, as by an earlier
// install.
func (a Aside) Do(ctx context.Context, h *host.Host) error {
	if free, err := a.Done(ctx, h); free || err != nil {
		return err
	}
	if err := AsideFree(h, a.Path); err != nil {
		return err
	}
	return atomicfile.Rename(h.Path(a.Path), h.Path(AsidePath(a.Path)))
}

// AsideFree returns an error if AsidePath(path) exists.
func AsideFree(h *host.Host, path string) error {
	_, err := os.Lstat(h.Path(AsidePath(path)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, fmt.Errorf("%s exists already: move it away first", AsidePath(path)))
}

// ErrTaken reports that the path of a file that Aside has moved is in use again.
var ErrTaken = errors.New("another file has its path now")

// Return moves back what Aside has moved away. It replaces an empty directory. If path is
// anything else, it changes nothing and returns ErrTaken.
func Return(h *host.Host, path string) error {
	aside := h.Path(AsidePath(path))
	if _, err := os.Lstat(aside); errors.Is(err, fs.ErrNotExist) {
		return nil // returned by an earlier attempt
	}
	err := syscall.Rmdir(h.Path(path))
	for _, taken := range []error{syscall.ENOTEMPTY, syscall.ENOTDIR, syscall.EBUSY} {
		if errors.Is(err, taken) {
			return ErrTaken
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the empty directory %s: %w", path, err)
	}
	return atomicfile.Rename(aside, h.Path(path))
}

// NoDevice deletes a network device.
type NoDevice struct{ Name string }

var _ = step.Declare[NoDevice]("no-device", step.ReasonOther)

func (d NoDevice) String() string { return "delete network device " + d.Name }

// Touches returns nil: devices do not outlast a reboot, and the program that created
// this one can create it again.
func (d NoDevice) Touches() []step.Touch { return nil }

// Done reports whether /sys has no such device.
func (d NoDevice) Done(ctx context.Context, h *host.Host) (bool, error) {
	return step.Absent{Path: "/sys/class/net/" + d.Name}.Done(ctx, h)
}

// Do deletes the device.
func (d NoDevice) Do(ctx context.Context, h *host.Host) error {
	if gone, err := d.Done(ctx, h); gone || err != nil {
		return err
	}
	_, err := h.Exec.Run(ctx, nil, "ip", "link", "delete", "dev", d.Name)
	return err
}
