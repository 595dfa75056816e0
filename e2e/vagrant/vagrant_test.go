// SPDX-License-Identifier: Apache-2.0

//go:build vm

package vagrant

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestVagrant runs the life of a cluster on a machine of the Vagrantfile, which has what the lab
// lacks: Debian's stock kernel, a boot loader, and the default route on another interface than the
// cluster's address. The machine is emulated, so there is only one.
//
//verify:release
//verify:cores 2
func TestVagrant(t *testing.T) {
	dir := t.TempDir()
	box, muster, inventory := filepath.Join(dir, "debian.box"), filepath.Join(dir, "muster"), filepath.Join(dir, "muster.yaml")
	const life = `vagrant --no-tty box add --name "$BOX" "$1" && ./machines.sh "$2" "$3" && go test -tags grpcnotrace,vm -count 1 -timeout 0 -v -run '^TestLife$' ../scenarios -inventory "$3"`
	for _, argv := range [][]string{
		{"go", "build", "-o", muster, "../../cmd/muster"},
		{"./box.sh", box},
		{"./libvirt.sh", dir, "sh", "-c", life, "sh", box, muster, inventory},
	} {
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env = append(os.Environ(), "BOX=debian", "EMULATE=1", "CONTROL_PLANES=1", "WORKERS=0", "MEMORY=4096")
		cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
		if err := cmd.Run(); err != nil {
			t.Fatalf("%s: %v", cmd, err)
		}
	}
}
