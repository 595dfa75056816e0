// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
)

// TestProgram has a short program in another module install and upgrade a cluster.
//
//verify:uses internal/bundle/modules/kubernetes-1.36
func TestProgram(t *testing.T) {
	from, to := kubernetes.Releases()[1].Version, kubernetes.Newest().Version
	u := newUser(t, lab.Spec{Name: "e2e-program", Machines: lab.Standard(1, 1, 0, 2048), Kubernetes: from})
	u.build(t, from)
	source, err := os.ReadFile("testdata/program/main.go")
	if lines := bytes.Count(source, []byte("\n")); err != nil || lines >= 40 {
		t.Fatalf("the program has %d lines: %v", lines, err)
	}
	root, err := filepath.Abs("../..")
	module := t.TempDir()
	must(t, errors.Join(err, os.WriteFile(filepath.Join(module, "main.go"), source, 0o600)))
	build := exec.CommandContext(t.Context(), "sh", "-c", `go mod init example.org/program && go work init . "$0" && go build -trimpath -o "$1" .`, root, u.dir)
	build.Dir = module
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, out)
	}
	if r := u.run(t, "program", "", u.inventory, to); r.code != 0 {
		t.Fatal(r)
	}
	u.muster(t, "kubeconfig")
	if got := u.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}"); got != "v"+to+" v"+to {
		t.Errorf("the kubelets have %s", got)
	}
	u.runsAgain(t, time.Minute)
	u.muster(t, "drift")
}
