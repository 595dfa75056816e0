// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	stats1 "github.com/containerd/cgroups/v3/cgroup1/stats"
	stats2 "github.com/containerd/cgroups/v3/cgroup2/stats"
	"github.com/rogpeppe/go-internal/txtar"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

// fake makes a group of the files in an archive, and gives its file "want".
func fake(t testing.TB, archive string) (Group, string) {
	t.Helper()
	a, err := txtar.ParseFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	root, want := t.TempDir(), ""
	h := &layout{pages: []string{"2MB", "1GB"}, partitions: root + "/partitions"}
	text := "0::/pod/c"
	if strings.Contains(archive, "v1") {
		text = ""
		h.pages = []string{"1GB", "2MB"}
		for _, c := range []string{"freezer", "pids", "cpu", "cpuacct", "memory", "blkio", "rdma", "hugetlb"} {
			text += "1:" + c + ":/pod/c\n"
			h.v1 = append(h.v1, hierarchy{c, "/", root + "/" + c})
		}
	} else {
		h.unified = root
	}
	for _, f := range a.Files {
		dir, name := filepath.Split(f.Name)
		switch name {
		case "want":
			want = string(f.Data)
			continue
		case "partitions":
		default:
			dir = filepath.Join(dir, "pod/c")
		}
		write(t, filepath.Join(root, dir, name), string(f.Data))
	}
	g, err := h.group(text)
	if err != nil {
		t.Fatal(err)
	}
	return g, want
}

func write(t testing.TB, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// decode also checks that the type URL names the message.
func decode(t testing.TB, stats api.Any) proto.Message {
	t.Helper()
	for _, m := range []proto.Message{&stats1.Metrics{}, &stats2.Metrics{}} {
		if string(m.ProtoReflect().Descriptor().FullName()) == stats.TypeURL {
			if err := proto.Unmarshal(stats.Value, m); err != nil {
				t.Fatal(err)
			}
			return m
		}
	}
	t.Fatalf("no message %q", stats.TypeURL)
	return nil
}

// What is wanted was written by the code of containerd/cgroups v3.1.3, given the same files.
func TestStatsMatchContainerd(t *testing.T) {
	for _, archive := range []string{"testdata/v1.txtar", "testdata/v2.txtar"} {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			g, text := fake(t, archive)
			stats, err := g.Stats()
			if err != nil {
				t.Fatal(err)
			}
			got := decode(t, stats)
			want := got.ProtoReflect().New().Interface()
			if err := prototext.Unmarshal([]byte(text), want); err != nil {
				t.Fatal(err)
			}
			if !proto.Equal(got, want) {
				t.Errorf("got\n%s\nwant\n%s", prototext.Format(got), prototext.Format(want))
			}
			if kills, err := g.OOMKills(); kills != 2 || err != nil {
				t.Errorf("OOMKills: %d, %v, want 2", kills, err)
			}
		})
	}
}

func TestStatsLeaveOutWhatIsNotThere(t *testing.T) {
	root := t.TempDir()
	write(t, root+"/c/cpu.stat", "usage_usec 0\n")
	write(t, root+"/c/io.stat", "7:7 7:6 8:16 rbytes=1 wbytes=0 rios=1 wios=0\n8:32 rbytes=0 wbytes=0\n7:5 \n")
	g, err := (&layout{unified: root, pages: []string{"2MB"}}).group("0::/c")
	if err != nil {
		t.Fatal(err)
	}
	stats, err := g.Stats()
	if err != nil {
		t.Fatal(err)
	}
	want := &stats2.Metrics{
		CPU: &stats2.CPUStat{},
		Io:  &stats2.IOStat{Usage: []*stats2.IOEntry{{Major: 8, Minor: 16, Rbytes: 1, Rios: 1}, {Major: 8, Minor: 32}}},
	}
	if got := decode(t, stats); !proto.Equal(got, want) {
		t.Errorf("got %s, want %s", prototext.Format(got), prototext.Format(want))
	}
	if _, err := g.OOMKills(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("OOMKills without a memory controller: %v", err)
	}
}

func TestStatsOfAGroupThatIsGone(t *testing.T) {
	for _, archive := range []string{"testdata/v1.txtar", "testdata/v2.txtar"} {
		g, _ := fake(t, archive)
		if err := os.RemoveAll(g.top()); err != nil {
			t.Fatal(err)
		}
		if stats, err := g.Stats(); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v, %v", archive, stats, err)
		}
	}
}

func BenchmarkStats(b *testing.B) {
	for _, archive := range []string{"testdata/v1.txtar", "testdata/v2.txtar"} {
		b.Run(filepath.Base(archive), func(b *testing.B) {
			g, _ := fake(b, archive)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := g.Stats(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
