// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/module"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/credentials/sshsignature"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/filelock"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/internal/version/buildinfo"
	"github.com/muster-project/muster/release"
)

// Getter gets the bundles of this version of muster.
type Getter struct {
	Keys []string // of which one must have signed the release
	// Build builds a bundle into a directory if there is no release. It may be nil.
	Build func(ctx context.Context, kubernetes, dir string) error
	Note  func(text string) // reports progress
}

// errNoRelease means that nothing was downloaded, and that nothing is known to be wrong with a release.
var errNoRelease = errors.New("no release")

// published reports whether this version of muster may have a release to download. A development version has one only on a mirror.
func published() bool {
	return os.Getenv(download.MirrorVariable) != "" || !strings.Contains(version.Version, "-dev") && !module.IsPseudoVersion("v"+version.Version)
}

// Get stores the bundle for a version of Kubernetes where Open finds it. It does nothing for a version of muster
// that is not published, unless there is a mirror or g can build.
func (g Getter) Get(ctx context.Context, kubernetes string) error {
	if !published() && g.Build == nil {
		return nil
	}
	built, err := bundle.CacheDir()
	if err != nil {
		return err
	}
	dir := releaseDir(built, version.Version)
	unlock, err := filelock.Lock(ctx, filepath.Join(dir, "lock"), func() { g.Note("Waiting for another download or build of a bundle.") })
	if err != nil {
		return err
	}
	defer unlock()
	for _, path := range places(kubernetes) { // another command may have stored it meanwhile
		if b, err := bundle.Open(path); err == nil && b.Release() == version.Version {
			return nil
		}
	}
	if err = errNoRelease; published() {
		err = g.download(ctx, kubernetes, dir)
	}
	switch {
	case err == nil:
		return nil
	case g.Build != nil && errors.Is(err, errNoRelease):
		g.Note(fmt.Sprintf("muster %s: %v. Building its bundle.", version.Version, err))
		if _, err := bundle.Open(filepath.Join(built, kubernetes)); errors.Is(err, fs.ErrNotExist) {
			dir = built // where `muster bundle build` adds to it
		}
		return g.Build(ctx, kubernetes, filepath.Join(dir, kubernetes))
	}
	return fmt.Errorf("download the bundle of muster %s: %w\nto work without this download, put the release's %s into this directory, or name a mirror that has it in $%s",
		version.Version, err, bundle.PackedName(kubernetes, "amd64"), download.MirrorVariable)
}

func (g Getter) download(ctx context.Context, kubernetes, dir string) error {
	origin, err := download.Public()
	if err != nil {
		return err
	}
	files := buildinfo.Module + "/releases/download/v" + version.Version + "/"
	sums, err := g.checksums(ctx, origin, files+release.SumsFile)
	if err != nil {
		return err
	}
	err = fmt.Errorf("%s lists none for Kubernetes %s", origin.Name(files+release.SumsFile), kubernetes)
	for _, name := range packedNames(kubernetes) { // a mirror may have only one of them
		sum, unlisted := download.Checksum(sums, name)
		if unlisted != nil {
			continue
		}
		if err = g.save(ctx, origin, files+name, sum, filepath.Join(dir, name)); !errors.Is(err, download.ErrNotFound) {
			break
		}
	}
	return err
}

// checksums returns a release's list of files, if its signature is valid.
func (g Getter) checksums(ctx context.Context, origin download.Origin, path string) ([]byte, error) {
	if len(g.Keys) == 0 {
		return nil, fmt.Errorf("%w can be verified, as this muster was built without a public key", errNoRelease)
	}
	sums, err := origin.Read(ctx, path)
	if errors.Is(err, download.ErrNotFound) || err != nil && os.Getenv(download.MirrorVariable) == "" {
		return nil, fmt.Errorf("%w is available: %w", errNoRelease, err)
	}
	if err != nil {
		return nil, err
	}
	signature, err := origin.Read(ctx, path+".sig")
	if err == nil {
		_, err = sshsignature.Check(sums, signature, g.Keys, release.Namespace)
	}
	if err != nil {
		return nil, fmt.Errorf("verify %s: %w", origin.Name(path), err)
	}
	return sums, nil
}

// save downloads a bundle. Signatures do not cover the version of a release, so it checks that too.
func (g Getter) save(ctx context.Context, origin download.Origin, path, sum, to string) error {
	g.Note("Downloading " + origin.Name(path))
	unchecked := to + ".new"
	stop := poll.Every(10*time.Second, func() {
		if info, err := os.Stat(unchecked + download.PartSuffix); err == nil {
			g.Note(prose.Bytes(info.Size()) + " so far")
		}
	})
	defer stop()
	if err := origin.Save(ctx, path, sum, unchecked); err != nil {
		return err
	}
	b, err := bundle.Open(unchecked)
	if err == nil && b.Release() != version.Version {
		err = fmt.Errorf("%s is of muster %s: replace the files in its directory", origin.Name(path), b.Release())
	}
	if err != nil {
		return errors.Join(err, os.Remove(unchecked))
	}
	return atomicfile.Rename(unchecked, to)
}
