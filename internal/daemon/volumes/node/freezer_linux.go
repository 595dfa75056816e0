// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/storefile"
	"github.com/muster-project/muster/internal/volumes"
)

// Freezer freezes pods by their control groups (https://docs.kernel.org/admin-guide/cgroup-v2.html, cgroup.freeze).
type Freezer struct {
	Kubelet string // its directory
	Pods    string // the control group of all pods
	// Frozen is a directory with a link to each frozen group, so that another process can thaw them.
	Frozen string
}

// groups returns those of the pods that have mounted any of some PersistentVolumes.
func (f Freezer) groups(names []string) []string {
	var all []string
	for _, volume := range names {
		const below = "/volumes/kubernetes.io~local-volume/"
		mounts, _ := filepath.Glob(f.Kubelet + "/pods/*" + below + volume) // the names of objects have no wildcards
		for _, mount := range mounts {
			slice := "*-pod" + strings.ReplaceAll(filepath.Base(strings.TrimSuffix(mount, below+volume)), "-", "_") + ".slice"
			guaranteed, _ := filepath.Glob(filepath.Join(f.Pods, slice))
			others, _ := filepath.Glob(filepath.Join(f.Pods, "*", slice))
			all = slices.Concat(all, guaranteed, others)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// thawTime is the part of a pause that is left for the thaw.
const thawTime = 100 * time.Millisecond

// While calls do while the pods of some volumes are frozen. It thaws them within a limit even if do hangs, and returns the length of the pause.
func (f Freezer) While(ctx context.Context, names []string, limit time.Duration, do func(context.Context) error) (time.Duration, error) {
	groups := f.groups(names)
	if len(groups) == 0 {
		limit = 24 * time.Hour
	}
	begun := time.Now()
	late := fmt.Errorf("the files that had changed could not be copied within the pause of %s: the annotation %s of the claim allows a longer one", limit, volumes.Pause)
	ctx, cancel := context.WithTimeoutCause(ctx, limit-thawTime, late)
	defer cancel()
	err := f.freeze(groups)
	thaw := sync.OnceValues(func() (time.Duration, error) {
		err := f.thaw(groups)
		return time.Since(begun), err
	})
	context.AfterFunc(ctx, func() { _, _ = thaw() }) // the call below returns its result
	if err == nil {
		err = poll.Until(ctx, func(context.Context) (bool, error) { return allFrozen(groups), nil })
	}
	if err == nil {
		err = do(ctx)
	}
	if err == nil && !(slices.Equal(groups, f.groups(names)) && allFrozen(groups)) {
		err = errors.New("a pod of the volume has started or ended during the pause")
	}
	err = cmp.Or(context.Cause(ctx), err)
	pause, failed := thaw()
	if len(groups) == 0 {
		pause = 0
	}
	return pause, errors.Join(err, failed)
}

func (f Freezer) freeze(groups []string) error {
	for _, group := range groups {
		if err := os.Symlink(group, filepath.Join(f.Frozen, filepath.Base(group))); err != nil {
			return fmt.Errorf("freeze a pod: %w", err)
		}
		if err := setFrozen(group, "1"); err != nil {
			return fmt.Errorf("freeze a pod: %w", err)
		}
	}
	return nil
}

func setFrozen(group, value string) error {
	file, err := os.OpenFile(filepath.Join(group, "cgroup.freeze"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	return errors.Join(err, file.Close())
}

func allFrozen(groups []string) bool {
	return !slices.ContainsFunc(groups, func(group string) bool {
		events, _ := os.ReadFile(filepath.Join(group, "cgroup.events")) // a group that has ended is not frozen
		return !strings.Contains(string(events), "frozen 1")
	})
}

func (f Freezer) thaw(groups []string) error {
	var errs []error
	for _, group := range groups {
		link := filepath.Join(f.Frozen, filepath.Base(group))
		err := storefile.IgnoreMissing(setFrozen(link, "0"))
		if err == nil {
			err = storefile.IgnoreMissing(os.Remove(link))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// ThawAll thaws the pods that any process has frozen.
func (f Freezer) ThawAll() error {
	links, _ := filepath.Glob(filepath.Join(f.Frozen, "*.slice")) // the pattern is valid
	return f.thaw(links)
}
