// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

func TestSetKubernetes(t *testing.T) {
	from, to := kubernetes.Releases()[1].Version, kubernetes.Newest().Version
	const rest = "apiVersion: muster/v1\ncluster: demo\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]\n"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "base.yaml"), []byte("kubernetes: "+from+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	edits := map[string]string{"# a\nfrom: base.yaml\n" + rest: "# a\nfrom: base.yaml\n" + strings.Replace(rest, "hosts:", "kubernetes: "+to+"\nhosts:", 1)}
	for _, text := range []string{
		"# since " + from + "\nkubernetes:   '@' # was " + from + "\n" + rest,
		"\ufeffkubernetes: @\r\n" + strings.ReplaceAll(rest, "\n", "\r\n"),
		rest + "kubernetes:\n  @",
		"{" + strings.ReplaceAll(rest, "\n", ", ") + "kubernetes: @}",
	} {
		edits[strings.Replace(text, "@", from, 1)] = strings.Replace(text, "@", to, 1)
	}
	for text, want := range edits {
		if got, err := inventory.SetKubernetes([]byte(text), dir, to); string(got) != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	if got, err := inventory.SetKubernetes([]byte(rest+"kubernetes: &v "+from+"\nlabels: {installed: *v}\n"), dir, to); err == nil {
		t.Errorf("a label was changed, too:\n%s", got)
	}
}
