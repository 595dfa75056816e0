// SPDX-License-Identifier: Apache-2.0

package mask_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/text/mask"
)

func TestLogWithASecretOnTwoLines(t *testing.T) {
	if got := strings.Join(mask.Log([]string{`x password=\"one\`, `two\"`, "next"}), "|"); got != "x password=[masked]|next" {
		t.Error(got)
	}
}

func TestLog(t *testing.T) {
	const key, begin, end = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASC", "-----BEGIN PRIVATE KEY-----", "-----END PRIVATE KEY-----"
	for log, want := range map[string]string{
		"password: correct horse|next":                   "password: *|next",
		"credentials:|  user: ada|next":                  "credentials:|  *|next",
		"a|" + begin + "|" + key + "|xy==|" + end + "|b": "a|*|*|*|*|b",
		key + "|xy==|" + end + "|b":                      "*|*|*|b",
		"user " + begin + "|the next line":               "*|the next line",
	} {
		for _, stamp := range []string{"2026-12-26T10:13:27.390948046Z ", "2026-12-26T10:09:35+0000 kubelet[189]: "} {
			got := mask.Log(strings.Split(stamp+strings.ReplaceAll(log, "|", "|"+stamp), "|"))
			if want := stamp + strings.NewReplacer("|", "|"+stamp, "*", mask.Masked).Replace(want); strings.Join(got, "|") != want {
				t.Errorf("got  %s\nwant %s", strings.Join(got, "|"), want)
			}
		}
	}
}
