// SPDX-License-Identifier: Apache-2.0

package etcd_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func initial() etcd.Initial {
	return etcd.Initial{Cluster: example().InitialCluster, Token: "demo", State: etcd.Existing}
}

// apart is the example with the initial cluster in a file of its own.
func apart(file string) etcd.Config {
	c := example()
	c.InitialFile, c.InitialCluster, c.InitialToken, c.InitialState = file, nil, "", ""
	return c
}

func TestInitialClusterInItsOwnFile(t *testing.T) {
	data, err := initial().Render("cp-1")
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "etcd-initial.yaml.golden", data)
	file := filepath.Join(t.TempDir(), "etcd-initial.yaml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	main, err := apart(file).Render()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(main), "cp-2") || strings.Contains(string(main), "initialState") {
		t.Errorf("the main file changes with the initial cluster:\n%s", main)
	}
	c, err := etcd.Parse(main)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Initial(); err != nil || !reflect.DeepEqual(got, initial()) {
		t.Errorf("read back: %+v, %v", got, err)
	}
}

func TestInitialClusterOfEarlierVersions(t *testing.T) {
	old, err := example().Render()
	if err != nil {
		t.Fatal(err)
	}
	c, err := etcd.Parse(old)
	if err != nil {
		t.Fatal(err)
	}
	want := initial()
	want.State = etcd.New
	if got, err := c.Initial(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestInitialFaults(t *testing.T) {
	both := apart("/etc/muster/etcd-initial.yaml")
	both.InitialToken = "demo"
	if _, err := both.Render(); err == nil || !strings.Contains(err.Error(), "initialFile") {
		t.Errorf("both places: %v", err)
	}
	if _, err := apart("/nonexistent/initial.yaml").Initial(); err == nil || !strings.Contains(err.Error(), "/nonexistent/initial.yaml") {
		t.Errorf("no file: %v", err)
	}
	same := initial()
	same.Cluster = []etcd.Peer{{Name: "cp-1", URL: "https://10.0.0.1:2380"}, {Name: "cp-2", URL: "https://10.0.0.1:2380"}}
	if _, err := same.Render("cp-1"); err == nil || !strings.Contains(err.Error(), "initialCluster[1].url") {
		t.Errorf("one address for two: %v", err)
	}
	if _, err := initial().Render("cp-3"); err == nil || !strings.Contains(err.Error(), `"cp-3", is not in it`) {
		t.Errorf("a stranger: %v", err)
	}
	if _, err := etcd.ParseInitial([]byte("initialToken: x\nname: y\n"), "cp-1"); err == nil {
		t.Error("an unknown key is accepted")
	}
}
