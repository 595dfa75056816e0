// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
)

// unmount detaches what pods and containers left mounted below roots. It keeps everything
// that was mounted before the install, unless the pods of that time were inherited.
func (a *Agent) unmount(ctx context.Context, roots []string, inherited bool) error {
	before, err := readSnapshot(a.Host)
	if err != nil {
		return err
	}
	mounts, err := mountPoints(a.Host)
	if err != nil {
		return err
	}
	var errs []error
	for _, m := range slices.Backward(mounts) {
		if !inherited && slices.Contains(before, mountLine(m)) {
			continue
		}
		if slices.ContainsFunc(roots, func(root string) bool { return below(a.Host, m, root) }) {
			errs = append(errs, a.kernel().Unmount(m))
		}
	}
	names, err := filepath.Glob(a.Host.Path("/run/netns/cni-*"))
	errs = append(errs, err)
	for _, n := range names {
		errs = append(errs, a.removeNew(ctx, n, false)) // keeps those that are still mounted
	}
	// CNI created the directory. It is kept if other programs have namespaces in it.
	errs = append(errs, a.removeNew(ctx, a.Host.Path("/run/netns"), false))
	return errors.Join(errs...)
}

// below reports whether a mount point is below root. It resolves links in root, as the
// kernel lists mounts by their real paths. A star in root matches one directory.
func below(h *host.Host, mount, root string) bool {
	dir, prefix := filepath.Split(root)
	dir, star := strings.CutSuffix(dir, "/*/")
	real, err := h.Real(dir)
	if err != nil {
		return false
	}
	rest, ok := strings.CutPrefix(mount, strings.TrimSuffix(real, "/")+"/")
	if ok && star {
		_, rest, ok = strings.Cut(rest, "/")
	}
	return ok && rest != "" && strings.HasPrefix(rest, prefix)
}
