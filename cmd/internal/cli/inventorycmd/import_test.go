// SPDX-License-Identifier: Apache-2.0

package inventorycmd

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/inventory"
)

func TestImportEndsWhileItWaitsForInput(t *testing.T) {
	in, silent := io.Pipe()
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	o := inventoryImportOptions{file: filepath.Join(t.TempDir(), "muster.yaml")}
	if err := o.run(ctx, console.Streams{In: in}, []string{"-"}); !errors.Is(err, context.Canceled) || isFree(o.file) != nil {
		t.Errorf("error %v, file: %v", err, isFree(o.file))
	}
}

func TestVariablesInPathsAreNamedOnce(t *testing.T) {
	h := inventory.Host{SSH: inventory.SSH{Keys: []string{"$HOME/key", "~/key"}, Bastion: &inventory.SSH{KnownHosts: []string{"${X}/hosts"}}}}
	var out strings.Builder
	warnOfVariables(console.Streams{Err: &out}, inventory.Inventory{Hosts: []inventory.Host{h, h}})
	if got := out.String(); strings.Count(got, "warning") != 2 || !strings.Contains(got, "$HOME/key") || !strings.Contains(got, "${X}/hosts") {
		t.Error(got)
	}
}
