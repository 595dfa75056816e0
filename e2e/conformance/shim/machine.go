// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/remote"
)

const (
	machine   = "cp-1"
	memoryMiB = 6144 // taken only as far as it is used
	// there is the directory in the machine that is this computer's place.
	there = "/root/shim"
)

// testInMachine has this program run the tests in a virtual machine, and gives
// its kernel's version.
func testInMachine(ctx context.Context, o options, p place, log io.Writer) (all outcomes, kernel string, err error) {
	muster := filepath.Join(p.dir, "muster")
	if _, err := program.Output(exec.CommandContext(ctx, "go", "build", "-o", muster, "github.com/muster-project/muster/cmd/muster")); err != nil {
		return nil, "", err
	}
	const name = "shim-conformance"
	if err := lab.Down(ctx, name); err != nil {
		return nil, "", fmt.Errorf("remove an earlier lab %s: %w", name, err)
	}
	defer func() { err = errors.Join(err, lab.Down(context.WithoutCancel(ctx), name)) }()
	l, err := lab.Up(ctx, lab.Spec{
		Name: name, Machines: lab.Standard(1, 0, 0, memoryMiB), Bare: true, Forwarder: []string{muster, "lab", "forward"},
	}, nil)
	if err != nil {
		return nil, "", err
	}
	if err := l.Unpack(ctx, machine, there, func(w *tar.Writer) error { return pack(w, p, o.busybox) }); err != nil {
		return nil, "", fmt.Errorf("send the tests: %w", err)
	}
	release, err := l.Run(ctx, machine, "uname -r")
	if err != nil {
		return nil, "", err
	}
	var out bytes.Buffer
	command, err := remote.Quote([]string{
		there + "/conformance", "-built", there, "-programs", there + "/programs", "-busybox", there + "/busybox", "-run", o.match, "-only", o.only, "-with", o.with,
	})
	if err != nil {
		return nil, "", err
	}
	if err := l.Stream(ctx, machine, command+" 2>"+there+"/log", nil, &out); err != nil {
		said, _ := l.Run(ctx, machine, "tail -c 2000 "+there+"/log")
		return nil, "", fmt.Errorf("test in a machine: %w\n%s", err, said)
	}
	fmt.Fprintln(log, "tested in", name)
	return all, strings.TrimSpace(release) + " in a virtual machine of one core", json.Unmarshal(out.Bytes(), &all)
}

// pack has all that the tests need there.
func pack(w *tar.Writer, p place, busybox string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	files := map[string]string{"conformance": self, "busybox": busybox}
	for name, dir := range map[string]string{"bin": filepath.Join(p.dir, "bin"), "programs": p.programs} {
		all, err := filepath.Glob(dir + "/*")
		if err != nil {
			return err
		}
		for _, path := range all {
			files[name+"/"+filepath.Base(path)] = path
		}
	}
	for name, path := range files {
		if err := add(w, name, path); err != nil {
			return err
		}
	}
	return nil
}

func add(w *tar.Writer, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: info.Size(), Typeflag: tar.TypeReg}); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
