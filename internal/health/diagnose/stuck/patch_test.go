// SPDX-License-Identifier: Apache-2.0

package stuck

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose"
)

func TestPatchCanBePasted(t *testing.T) {
	for name, want := range map[string]string{"a b;c": "role|a b;c", "it's $HOME `id`": "role|it's $HOME `id`", "--all": "role/--all"} {
		command := patch(diagnose.Object{Kind: "role", Namespace: "shop", Name: name})
		out, err := exec.CommandContext(t.Context(), "sh", "-c", "kubectl() { printf '%s|' \"$@\"; }; "+command).Output()
		if err != nil || !strings.HasPrefix(string(out), "-n|shop|patch|"+want+"|--type=merge|") {
			t.Errorf("%s: %s, %v", command, out, err)
		}
	}
}
