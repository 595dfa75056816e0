// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"strings"
	"testing"
)

func TestInvalidFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--hosts 100,2":           "at least 3",
		"--hosts=":                "--hosts",
		"--runs 0":                "at least 1",
		"--latencies=-1s":         "negative",
		"--latencies=":            "--latencies",
		"--ansible=-1":            "negative",
		"--growth --hosts 300":    "two sizes",
		"--growth --hosts 30,3":   "smaller one first",
		"--growth --latencies 1s": "cannot be combined",
		"1000":                    `argument "1000"`,
	} {
		if err := run(t.Context(), strings.Fields(args), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}
