// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestReport(t *testing.T) {
	for _, output := range []console.Format{"text", "json"} {
		var out bytes.Buffer
		if err := printCheck(&out, output, NewCheckJSON(2, clitest.Findings()), 3); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, "check."+string(output)+".golden", out.Bytes())
		if output == "text" {
			clitest.Fits(t, out.String())
		}
	}
	var list bytes.Buffer
	if err := printChecks(&list); err != nil {
		t.Fatal(err)
	}
	clitest.Fits(t, list.String())
	var out bytes.Buffer
	if err := printCheck(&out, "json", NewCheckJSON(2, nil), 2); err != nil || !strings.Contains(out.String(), `"findings": []`) {
		t.Errorf("no findings are an empty list, not %s (%v)", out.String(), err)
	}
}
