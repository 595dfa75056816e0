// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/image/imagearchive"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/runtime"
)

// readArchives checks the inventory's archives of images, but for some. Only its first call in a process reads them.
func (c *Cluster) readArchives(ctx context.Context, except ...string) ([]*imagearchive.Archive, error) {
	var all []*imagearchive.Archive
	for _, path := range c.Inventory.Settings.Images {
		if slices.Contains(except, path) {
			continue
		}
		stop := c.watch("checking the images in %s", func() []string { return []string{path} })
		a, err := imagearchive.Read(ctx, path)
		stop()
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// absentArchives returns those that are not on this computer.
func (c *Cluster) absentArchives() []string {
	return slices.DeleteFunc(slices.Clone(c.Inventory.Settings.Images), func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// dispensableArchives returns those of absentArchives that the nodes have got from an earlier run.
func (c *Cluster) dispensableArchives(s State) []string {
	for _, h := range c.Inventory.Hosts {
		if f, asked := s.Facts[h.Name]; asked && h.IsNode() && !f.ArchivedImages {
			return nil
		}
	}
	return slices.DeleteFunc(c.absentArchives(), func(path string) bool {
		same := func(former string) bool { return filepath.Base(former) == filepath.Base(path) }
		return s.Applied != nil && !slices.ContainsFunc(s.Applied.archives, same)
	})
}

// importsImages reports whether the goal includes the archives of images.
func (g Converge) importsImages() bool { return g.Phase == "" || g.Phase == runtime.Phase{}.Name() }

// needsArchives reports whether an archive that cannot be used stops the goal. It must not stop a restore or a rollback.
func (g Converge) needsArchives() bool { return g.importsImages() && !g.Restored && !g.Older }

// checkArchives finds a damaged archive before any host is contacted, and a missing one if hosts are installed.
func (g change) checkArchives(ctx context.Context, c *Cluster) error {
	if !g.needsArchives() {
		return nil
	}
	var later []string // withImages misses them if a node needs them
	if !g.installs {
		later = c.absentArchives()
	}
	_, err := c.readArchives(ctx, later...)
	return err
}

// assessImages is withImages if the goal includes the archives.
func (g Converge) assessImages(ctx context.Context, c *Cluster, s State) (State, error) {
	if !g.importsImages() || c.sealed {
		return s, nil
	}
	s, err := c.withImages(ctx, s)
	if err != nil && !g.needsArchives() && ctx.Err() == nil {
		c.warn(fmt.Sprintf("nodes get the inventory's images only with the next `muster apply`: %v", err))
		return s, nil
	}
	return s, err
}

// withImages adds the steps for the inventory's archives to a state, and lets the pool serve their content.
func (c *Cluster) withImages(ctx context.Context, s State) (State, error) {
	absent := c.dispensableArchives(s)
	archives, err := c.readArchives(ctx, absent...)
	if err != nil {
		return s, err
	}
	if len(absent) > 0 {
		c.note(fmt.Sprintf("The nodes keep their images from %s, which this computer does not have.", prose.ShortList(absent)))
	}
	byHost := map[string]step.List{}
	byArch := map[string]step.List{}
	for _, h := range c.Inventory.Hosts {
		f, asked := s.Facts[h.Name]
		if !asked || !h.IsNode() || len(archives) == 0 && !f.ArchivedImages {
			continue
		}
		if byArch[f.Arch] == nil {
			if byArch[f.Arch], err = c.imageSteps(archives, len(absent) == 0, f.Arch, h.Name); err != nil {
				return s, err
			}
		}
		byHost[h.Name] = byArch[f.Arch]
	}
	s.images = byHost
	return s, nil
}

// imageSteps returns the steps for the nodes with an architecture. Messages name node as an example of these.
// Unless the archives are complete, the nodes may have any other image from the rest, and keep it.
func (c *Cluster) imageSteps(archives []*imagearchive.Archive, complete bool, arch, node string) (step.List, error) {
	var steps step.List
	var lacking []string
	digests := map[string]string{}
	for _, a := range archives {
		selected, err := a.Select(arch)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(selected.Images)) {
			if earlier := digests[name]; earlier != "" && earlier != selected.Images[name] {
				return nil, fmt.Errorf("%s has the image %s, which an earlier archive has with other content: keep only one of them", a.Path, name)
			}
		}
		maps.Copy(digests, selected.Images)
		lacking = append(lacking, a.Lacks(arch)...)
		if len(selected.Images) > 0 {
			c.serveFile(selected.ID, func() (io.Reader, bool) { return selected.Open(), true })
			steps = append(steps, hoststep.ImageArchive{File: filepath.Base(a.Path), Arch: arch, Images: selected.Images, Content: selected.ID, Size: selected.Size})
		}
	}
	if !complete {
		return steps, nil
	}
	if len(archives) > 0 && len(steps) == 0 {
		return nil, fmt.Errorf("no archive in `images` has an image for %s, the architecture of %s: create one with `muster images save --arch %[1]s`", arch, node)
	}
	lacking = slices.DeleteFunc(lacking, func(name string) bool { return digests[name] != "" })
	if len(lacking) > 0 {
		c.warn(fmt.Sprintf("%s nodes such as %s do not get %s: no archive has that for this architecture", arch, node, prose.ShortList(lacking)))
	}
	return append(steps, hoststep.ImagesUnpinned{Keep: slices.Sorted(maps.Keys(digests))}), nil
}

// serveFile adds content to the files of the pool.
func (c *Cluster) serveFile(name string, open func() (io.Reader, bool)) {
	others := c.Pool.Files
	c.Pool.Files = func(sum string) (io.Reader, bool) {
		switch {
		case sum == name:
			return open()
		case others != nil:
			return others(sum)
		}
		return nil, false
	}
}
