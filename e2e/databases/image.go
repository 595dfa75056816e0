// SPDX-License-Identifier: Apache-2.0

// Package databases builds an image from this computer's PostgreSQL and SQLite.
package databases

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// Image has both databases and a shell.
type Image struct {
	Name     string
	Programs []string // more of this computer
	Script   string   // that its containers run by default
}

// PostgresDir returns that of Debian's PostgreSQL on this computer.
func PostgresDir() (string, error) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(found) == 0 {
		return "", errors.New("PostgreSQL is not installed: run `make tools NEEDS=scenarios`")
	}
	return filepath.Dir(filepath.Dir(found[len(found)-1])), nil
}

// Write writes an archive with the image.
func (i Image) Write(ctx context.Context, archive string) error {
	pg, err := PostgresDir()
	if err != nil {
		return err
	}
	files, err := listFiles(ctx, pg, i.Programs)
	if err != nil {
		return err
	}
	layer, err := layerOf(files)
	if err != nil {
		return err
	}
	config := v1.Config{User: "65534:65534", Env: []string{"PATH=/bin:/usr/bin:" + pg + "/bin", "PGHOST=127.0.0.1"}, Cmd: []string{"sh", "-c", i.Script}}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}, Config: config})
	if err == nil {
		image, err = mutate.AppendLayers(image, layer)
	}
	tag, invalid := name.NewTag(i.Name)
	if err := errors.Join(err, invalid); err != nil {
		return err
	}
	return tarball.WriteToFile(archive, tag, image)
}

func listFiles(ctx context.Context, pg string, more []string) ([]string, error) {
	files := append([]string{"/bin/sh", "/bin/sleep", "/usr/bin/sqlite3", pg + "/lib/plpgsql.so", pg + "/lib/dict_snowball.so"}, more...)
	for _, program := range []string{"initdb", "postgres", "psql", "pgbench"} {
		files = append(files, pg+"/bin/"+program)
	}
	libraries, err := exec.CommandContext(ctx, "ldd", files...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the libraries of %s: %w", files, err)
	}
	for _, m := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(string(libraries), -1) {
		files = append(files, m[1])
	}
	err = filepath.WalkDir(strings.Replace(pg, "/lib/", "/share/", 1), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	return slices.Compact(slices.Sorted(slices.Values(append(files, "/usr/share/zoneinfo/UTC")))), err
}

func layerOf(files []string) (v1.Layer, error) {
	var content bytes.Buffer
	w := tar.NewWriter(&content)
	add := func(path string, data []byte) error {
		invalid := w.WriteHeader(&tar.Header{Name: path[1:], Mode: 0o755, Size: int64(len(data))})
		_, err := w.Write(data)
		return errors.Join(invalid, err)
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err := errors.Join(err, add(path, data)); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(add("/etc/passwd", []byte("postgres:x:65534:65534::/:/bin/sh\n")), w.Close()); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil })
}
