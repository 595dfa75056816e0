// SPDX-License-Identifier: Apache-2.0

package render

import (
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/text/prose"
)

// Issues returns each cause with its remedy and its symptoms, after an empty line.
func Issues(all []cluster.Issue) string {
	var text strings.Builder
	for _, issue := range all {
		text.WriteString("\n" + issueText(issue))
	}
	return text.String()
}

// OtherIssues is Issues for a command that has printed the findings of one fault in a form of its own. It repeats
// these only if they have symptoms.
func OtherIssues(all []cluster.Issue, printed fault.Code) string {
	var others []cluster.Issue
	for _, issue := range all {
		if issue.Fault != printed || len(issue.Symptoms) > 0 {
			others = append(others, issue)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return "\n" + prose.Wrap("", "These findings do not change the exit code. `muster status` tests more.") + Issues(others)
}

// issueText returns a cause with its remedy, and then its symptoms.
func issueText(issue cluster.Issue) string {
	about := strings.Join(issue.Hosts, ", ")
	if issue.Severity == fault.Warning {
		about = "warning: " + about
	}
	text := FindingText(about, issue.Finding) + Runbook(issue.Fault)
	if len(issue.Symptoms) == 0 {
		return text
	}
	text += "  symptoms:\n"
	for i, line := range issue.SymptomLines() {
		text += prose.Wrap("    ", line)
		if i == 0 && issue.Otherwise != "" {
			for _, evidence := range issue.Symptoms[0].Evidence {
				text += prose.Wrap("        ", evidence)
			}
		}
	}
	if issue.Otherwise != "" {
		text += prose.Wrap("  ", "if the symptoms remain: "+issue.Otherwise)
	}
	return text
}
