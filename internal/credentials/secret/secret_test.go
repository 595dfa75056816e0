// SPDX-License-Identifier: Apache-2.0

package secret_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/credentials/secret"
)

func TestTextIsNotPrinted(t *testing.T) {
	all := struct {
		Password secret.Text
		Several  []secret.Text
	}{"hunter2", []secret.Text{"hunter2"}}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
		if got := fmt.Sprintf(verb, all); strings.Contains(got, "hunter2") || strings.Contains(got, "68756e") || !strings.Contains(got, "***") {
			t.Errorf("%s prints %s", verb, got)
		}
	}
}
