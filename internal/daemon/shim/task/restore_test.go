// SPDX-License-Identifier: Apache-2.0

package task

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/muster-project/muster/e2e/released"
	"github.com/muster-project/muster/internal/daemon/shim/api"
)

func TestRecordsOfReleases(t *testing.T) {
	for _, commit := range released.Commits() {
		t.Run(commit, func(t *testing.T) { readRecordOf(t, commit) })
	}
}

func readRecordOf(t *testing.T, commit string) {
	var state struct{ Records map[string][]byte }
	text, err := os.ReadFile("../../../../e2e/released/testdata/" + commit + "/shim.json")
	if err := errors.Join(err, json.Unmarshal(text, &state)); err != nil {
		t.Fatal(err)
	}
	var ct container
	record := json.NewDecoder(bytes.NewReader(state.Records["test/one"]))
	record.DisallowUnknownFields()
	if err := record.Decode(&ct); err != nil || !ct.ExecFifo || ct.Init.Status != api.StatusRunning || ct.Init.PID == 0 {
		t.Errorf("%+v, %v", &ct, err)
	}
}
