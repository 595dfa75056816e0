// SPDX-License-Identifier: Apache-2.0

package mountinfo_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/system/mountinfo"
)

func TestRead(t *testing.T) {
	long := "lowerdir=" + strings.Repeat("/a/layer:", 10_000)
	text := `21 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,errors=remount-ro
30 21 0:27 /sub /with\040space\134and\043 rw master:1 propagate_from:2 - cgroup cgroup rw,cpu,cpuacct
a line of another form
31 21 0:28 / /overlay rw - overlay overlay ` + long + "\n"
	var got []mountinfo.Mount
	if err := mountinfo.Read(strings.NewReader(text), func(m mountinfo.Mount) { got = append(got, m) }); err != nil {
		t.Fatal(err)
	}
	want := []mountinfo.Mount{
		{Root: "/", Point: "/", Type: "ext4", Options: "rw,errors=remount-ro"},
		{Root: "/sub", Point: `/with space\and#`, Type: "cgroup", Options: "rw,cpu,cpuacct"},
		{Root: "/", Point: "/overlay", Type: "overlay", Options: long},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPointsOfThisProcess(t *testing.T) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	points, err := mountinfo.Points(f)
	if err != nil || !slices.Contains(points, "/proc") {
		t.Errorf("got %q, %v", points, err)
	}
}
