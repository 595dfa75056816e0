// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// disk gives a pod a disk of w-1 with the manifest of docs/volumes.md, which therefore works. The data is
// on the disk when the pod and its claim are deleted.
func (u *user) disk(t *testing.T) {
	docs, err := os.ReadFile("../../docs/volumes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(docs), "\n## A disk of a host\n")
	_, manifest, found := strings.Cut(section, "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```\n")
	const byID = "/dev/disk/by-id/ata-EXAMPLE"
	if !found || !strings.Contains(manifest, byID) {
		t.Fatalf("docs/volumes.md has another example:\n%s", manifest)
	}
	device := u.on(t, "w-1", "truncate -s 64M /root/disk.img && losetup --find --show /root/disk.img")
	defer u.on(t, "w-1", "losetup --detach "+device+" && rm /root/disk.img")
	file := u.fileWith(t, strings.ReplaceAll(manifest, byID, device))
	u.kubectl(t, "apply", "-f", file, "-f", "testdata/disk.yaml")
	eventually(t, 2*time.Minute, "the pod writes to the disk", func() error {
		r := u.run(t, "kubectl", "", "exec", "disk", "--", "sh", "-c", "df /data && cat /data/written")
		if r.code != 0 || !strings.Contains(r.stdout, device) {
			return errors.New(r.String())
		}
		return nil
	})
	u.kubectl(t, "delete", "-f", "testdata/disk.yaml", "-f", file)
	if got := u.on(t, "w-1", "mount "+device+" /mnt && cat /mnt/written; umount /mnt"); got != "written" {
		t.Errorf("the disk has %q", got)
	}
}
