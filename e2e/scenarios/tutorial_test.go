// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/databases"
	"github.com/muster-project/muster/internal/lab"
)

// tutorialImage does what the image postgres does with the tutorial's schema.
const tutorialImage = `export PGDATA=/var/lib/postgresql/data/pg
test -n "$POSTGRES_PASSWORD" || exit
test -d $PGDATA || { initdb -U postgres -A trust --locale C --no-sync && echo 'create table orders (item text);' | postgres --single postgres; }
postgres -k '' -h '*' &
trap "kill -INT $!" TERM
wait; wait`

// TestTutorial runs the commands of the tutorial in one shell, within the lab's network. Docker is a mock.
//
//verify:uses docs/tutorial.md internal/bundle/modules/local-path-provisioner internal/bundle/modules/restic
func TestTutorial(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-tutorial", Machines: lab.Standard(3, 0, 0, 2048)})
	u.muster(t, "bundle", "build", "--addons", "local-path")
	home := t.TempDir()
	must(t, databases.Image{Name: "shop/db:1", Script: tutorialImage}.Write(t.Context(), filepath.Join(home, "built.tar")))
	page, err := os.ReadFile("../../docs/tutorial.md")
	must(t, err)
	script := `mkdir ~/.ssh && cp "$KEY" ~/.ssh && ssh-keyscan -T 60 10.0.0.11 10.0.0.12 10.0.0.13 >~/.ssh/known_hosts
		docker() { test $1 = build || cp built.tar $3; }
	`
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllSubmatch(page, -1) {
		script += string(block[1])
	}
	cache, err := os.UserCacheDir()
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", u.lab.Namespace(), "bash", "-exc", strings.ReplaceAll(script, "10.0.0.", "10.77.0."))
	cmd.Dir, cmd.Env = home, []string{
		"HOME=" + home, "PATH=" + u.dir + ":" + os.Getenv("PATH"), "XDG_CACHE_HOME=" + cache, "MUSTER_BUNDLE=" + os.Getenv("MUSTER_BUNDLE"),
		"KEY=" + filepath.Join(filepath.Dir(u.lab.Inventory()), "id_ed25519"),
	}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil || !strings.HasSuffix(strings.TrimSpace(string(out)), "a bicycle\n(1 row)") {
		t.Errorf("the tutorial does not end with the order: %v", err)
	}
}
