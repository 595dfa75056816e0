// SPDX-License-Identifier: Apache-2.0

package local_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/muster-project/muster/internal/agent/host/local"
)

func TestMissingProgramDoesNotExist(t *testing.T) {
	for _, program := range []string{"no-such-program", "/no/such/program"} {
		if _, err := (local.Exec{}).Run(t.Context(), nil, program); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", program, err)
		}
	}
}
