// SPDX-License-Identifier: Apache-2.0

package mask

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// stamp is what the kubelet, containerd and journalctl write before a line: its time, and the stream, or the host and the program.
	stamp = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\S+ (?:std(?:out|err) [FP] |(?:[a-z0-9.-]+ )?(?:\S+\[\d+\]|kernel): )?`)
	// keyLine is a line that can be part of a key in PEM (RFC 1421).
	keyLine = regexp.MustCompile(`[A-Za-z0-9+/=]{16,}|Proc-Type:|^\s*$`)
)

// Log returns the lines of a log, which have no line breaks, without secrets. Unlike Text it reads what follows their
// times, and keeps each line: text that only looks like the beginning of a key hides no more than could be one.
func Log(lines []string) []string {
	stamps, texts := make([]string, len(lines)), make([]string, len(lines))
	for i, line := range lines {
		stamps[i] = stamp.FindString(line)
		texts[i] = line[len(stamps[i]):]
	}
	masked := slices.Clone(texts)
	for i, text := range texts {
		if !strings.Contains(text, "PRIVATE KEY") {
			continue
		}
		masked[i] = Masked
		begins := strings.LastIndex(text, "-----BEGIN") > strings.LastIndex(text, "-----END")
		for k := i + 1; begins && k < len(texts) && !strings.Contains(texts[k], "PRIVATE KEY") && keyLine.MatchString(texts[k]); k++ {
			masked[k] = Masked
		}
		ends := strings.Contains(text, "-----END") && !strings.Contains(text, "-----BEGIN")
		for k := i - 1; ends && k >= 0 && !strings.Contains(texts[k], "PRIVATE KEY") && (k == i-1 || keyLine.MatchString(texts[k])); k-- {
			masked[k] = Masked // the last line of a key may be short
		}
	}
	masked = strings.Split(Text(strings.Join(masked, "\n")), "\n")
	if len(masked) != len(stamps) { // a quoted secret had a line break
		return masked
	}
	for i := range stamps {
		stamps[i] += masked[i]
	}
	return stamps
}
