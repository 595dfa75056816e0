// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"
)

// takeImages links the kernel and the root images of the machines into the lab's directory
// once: what a machine was made with has to stay while its disk lives, whatever becomes of
// the cache.
func (l *Lab) takeImages(ctx context.Context, t *teller) error {
	missing := map[string]system{}
	for _, m := range l.record.Machines {
		s := l.record.systemOf(m)
		if _, err := os.Stat(l.dir.path(s.image())); err != nil {
			missing[s.name] = s
		}
	}
	if len(missing) == 0 {
		return nil
	}
	c, err := openCache()
	if err != nil {
		return err
	}
	m, err := findMirrors(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(l.dir.path(), 0o700); err != nil {
		return err
	}
	// All are built at the same time: the kernel waits for processors, the images for the network.
	all, ctx := errgroup.WithContext(ctx)
	kernel := sync.OnceValues(func() (string, error) { return l.dir.path(), l.takeKernel(ctx, c, m, t.about("kernel")) })
	for _, s := range missing {
		all.Go(func() error { return l.takeRoot(ctx, c, rootBuild{s, m, kernel, t.about(s.kind())}) })
		if !s.qemu {
			all.Go(func() error {
				_, err := kernel()
				return err
			})
		}
	}
	return all.Wait()
}

// takeKernel links a kernel into the lab's directory, unless it has one: machines that are added later run the same.
func (l *Lab) takeKernel(ctx context.Context, c cache, m mirrors, say func(string)) error {
	if _, err := os.Stat(l.dir.path(kernelFile)); err == nil {
		return nil
	}
	dir, err := umlKernel(ctx, c, l.record.SmallKernel, m, say)
	if err != nil {
		return err
	}
	if err := replace(filepath.Join(dir, modulesFile), l.dir.path(modulesFile)); err != nil {
		return err
	}
	return replace(filepath.Join(dir, kernelFile), l.dir.path(kernelFile))
}

// takeRoot links a root image into the lab's directory. The image is last, and shows that its kernel is there.
func (l *Lab) takeRoot(ctx context.Context, c cache, b rootBuild) error {
	dir, err := rootImage(ctx, c, b)
	if err != nil {
		return err
	}
	from, to := filepath.Join(dir, baseFile), l.dir.path(b.image())
	if b.qemu {
		err = errors.Join(replace(from+kernelSuffix, to+kernelSuffix), replace(from+initrdSuffix, to+initrdSuffix))
	} else {
		_, err = b.kernel()
	}
	if err != nil {
		return err
	}
	return replace(from, to)
}

// replace places a file over what an interrupted attempt has left.
func replace(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return place(from, to)
}
