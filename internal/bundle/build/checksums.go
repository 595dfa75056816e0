// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// recorded has the checksums of release files, as `make checksums` writes them. A server that has an altered file can
// have an altered checksum beside it, so these precede the projects' own.
//
//go:embed releases.sha256
var recorded []byte

// releaseFiles returns the files that any bundle of this muster can take from the projects' releases, sorted by path.
func releaseFiles() []releaseFile {
	var all []releaseFile
	for _, k := range kubernetes.Releases() {
		for _, r := range forArchitectures(catalogue(k.Version)) {
			if r.release != nil {
				all = append(all, r.release.files...)
			}
		}
	}
	slices.SortFunc(all, func(a, b releaseFile) int { return cmp.Compare(a.path, b.path) })
	return slices.CompactFunc(all, func(a, b releaseFile) bool { return a.path == b.path })
}

// Checksums returns the content of releases.sha256. It asks the projects' servers only for the files without a record.
func Checksums(ctx context.Context) ([]byte, error) {
	origin, err := download.Public()
	if err != nil {
		return nil, err
	}
	f, err := newFetch(origin, "")
	if err != nil {
		return nil, err
	}
	var list []byte
	for _, file := range releaseFiles() {
		sum, err := f.checksum(ctx, file)
		if err != nil {
			return nil, err
		}
		list = fmt.Appendf(list, "%s  %s\n", sum, file.path)
	}
	return list, nil
}

// recordedSum returns the checksum of the file with exactly this path, or "".
func recordedSum(path string) string {
	for line := range strings.Lines(string(recorded)) {
		if sum, is := strings.CutSuffix(strings.TrimSpace(line), "  "+path); is {
			return sum
		}
	}
	return ""
}

// Unrecorded returns the paths of the release files whose checksums are not recorded.
func Unrecorded() []string {
	var paths []string
	for _, file := range releaseFiles() {
		if recordedSum(file.path) == "" {
			paths = append(paths, file.path)
		}
	}
	return paths
}
