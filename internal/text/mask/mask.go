// SPDX-License-Identifier: Apache-2.0

// Package mask replaces secrets in configuration files, logs and API objects, so that they can be
// sent to others. In doubt it replaces too much.
package mask

import (
	"encoding/base64"
	"regexp"
	"strings"
)

// Masked is what a secret is replaced with.
const Masked = "[masked]"

// sensitive matches names of what has a secret as its value.
const sensitive = `(?i:pass(?:word|wd|phrase)|(?:\b|_)(?:pass|psk|auth)(?:\b|_)|_key\b|pwd|secret|token|credential|cookie|api[-_]?key|auth[-_]?key|access[-_]?key|` +
	`private[-_]?key|encryption[-_]?key|shared[-_]?key|key[-_]data)`

// name matches a whole name with a sensitive part.
const name = `[\w.-]*` + sensitive + `[\w.-]*`

var (
	sensitiveName = regexp.MustCompile(sensitive + `|^content$`) // of a file in the inventory, which may be private
	// harmless are the ends of names whose values only refer to a secret.
	harmless = regexp.MustCompile(`(?i)(?:name|namespace|file|path|ref|type|seconds|ttl)$`)
	// harmlessValue is one that is no secret, whatever its name is, or not any more.
	harmlessValue = regexp.MustCompile(`^["']?(?:true|false|null|~|\[masked\]?|)["']?$`)
)

// isSecret reports whether the value of a name has to be masked.
func isSecret(name, value string) bool {
	return sensitiveName.MatchString(name) && !harmless.MatchString(name) && !harmlessValue.MatchString(strings.TrimSpace(value))
}

// pattern is a form of secrets that can be found without a name.
type pattern struct {
	*regexp.Regexp
	with string // replaces a match
}

var patterns = []pattern{
	// A key without its end, or without its beginning, is part of a log that was cut.
	{regexp.MustCompile(`(?s)-----BEGIN [A-Z0-9 ]*PRIVATE KEY.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|\z)`), Masked},
	{regexp.MustCompile(`(?:[^\n]*[A-Za-z0-9+/=]{16,}\s*\n)*(?:[^\n]*\n)?[^\n]*-----END [A-Z0-9 ]*PRIVATE KEY-----`), Masked},
	{regexp.MustCompile(`AGE-SECRET-KEY-[^\s"']+`), Masked},
	{regexp.MustCompile(`\beyJ[\w+/=-]{6,}\.[\w+/=-]+(?:\.[\w+/=-]*)?`), Masked},                                                   // JSON Web Token
	{regexp.MustCompile(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`), Masked},                                                                  // bootstrap token
	{regexp.MustCompile(`\$(?:[0-9a-z]{1,2}|argon2\w+|scrypt)\$[^\s"':]{8,}`), Masked},                                             // crypt(5)
	{regexp.MustCompile(`(?i)\b(authorization["']?[ \t]*[:=][ \t]*["'\[]*(?:[a-z]+[ \t]+)?)[^\s"'\],]+`), "${1}" + Masked},         // header
	{regexp.MustCompile(`(?i)\b(bearer[ \t:=]+)[^\s"',;]+`), "${1}" + Masked},                                                      // RFC 6750
	{regexp.MustCompile(`(?i)\b(basic[ \t]+)[a-z0-9+/]{6,}={0,2}`), "${1}" + Masked},                                               // RFC 7617
	{regexp.MustCompile(`([A-Za-z][\w+.-]*://[^\s/:@"']*:)[^\s"']+@`), "${1}" + Masked + "@"},                                      // URL with a password
	{regexp.MustCompile(`(?i)((?:webhook|watchdog|url)["']?[ \t]*[:=][ \t]*["']?https?://[^\s/"']+/)[^\s"',}]+`), "${1}" + Masked}, // its path is the password of many webhooks
	{regexp.MustCompile(`([{,]\s*["']?content["']?:\s*)(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^,}]+)`), "${1}" + Masked},             // see sensitiveName
	{regexp.MustCompile(`\b(auth_pass[ \t]+)\S+`), "${1}" + Masked},                                                                // keepalived.conf(5)
}

var (
	// line is a setting on a line of its own, with what it is indented by.
	line = regexp.MustCompile(`^([ \t]*(?:-[ \t]+)*)(["']?(` + name + `|content)["']?[ \t]*[:=])(.*)$`)
	// flow is a setting of YAML between braces.
	flow = regexp.MustCompile(`([{,][ \t]*["']?(` + name + `)["']?:[ \t]+)([^"',}\n][^,}\n]*)`)
	// inline is a setting anywhere else, as in logs.
	inline = regexp.MustCompile(`((` + name + `)(?:\\*["'])?[ \t]*[:=]+[ \t]*)("(?:[^"\\\n]|\\.)*"?|\\"(?:[^"\\\n]|\\\\\\"|\\[^"\\])*(?:\\")?|'[^'\n]*'?|[^\s"',;}\]]+)`)
	// option is one of a command line, with its value in the next word.
	option = regexp.MustCompile(`(--?(` + name + `)[ \t]+)("[^"\n]*"?|'[^'\n]*'?|[^\s"'-][^\s"']*)`)
	// encoded is a file in PEM, encoded in base64 as in kubeconfig files.
	encoded = regexp.MustCompile(`LS0tLS1CRUdJTi[A-Za-z0-9+/=]+`)
)

// Text returns a configuration file or a log without secrets.
func Text(text string) string {
	for _, p := range patterns {
		text = p.ReplaceAllString(text, p.with)
	}
	text = encoded.ReplaceAllStringFunc(text, func(match string) string {
		const begin = 64 // characters, which have the type of the file
		head, _ := base64.StdEncoding.DecodeString(match[:min(len(match), begin)/4*4])
		if strings.Contains(string(head), "PRIVATE KEY") {
			return Masked
		}
		return match
	})
	text = settings(text)
	for _, named := range []*regexp.Regexp{flow, inline, option} {
		text = replaceNamed(named, text)
	}
	return text
}

// replaceNamed masks the values of an expression with the groups beginning, name and value.
func replaceNamed(named *regexp.Regexp, text string) string {
	return named.ReplaceAllStringFunc(text, func(match string) string {
		groups := named.FindStringSubmatch(match)
		if groups == nil || !isSecret(groups[2], groups[3]) {
			return match
		}
		return groups[1] + Masked
	})
}

// settings masks what follows a sensitive name at the beginning of a line: the rest of the line, and
// the next ones if they are indented further or are its list.
func settings(text string) string {
	var out strings.Builder
	within := -1 // the indentation of the sensitive name
	for l := range strings.Lines(text) {
		content := strings.TrimRight(l, "\r\n")
		indent := len(content) - len(strings.TrimLeft(content, " \t"))
		if within >= 0 && (strings.TrimSpace(content) == "" || indent > within || indent == within && strings.HasPrefix(content[indent:], "- ")) {
			if strings.TrimSpace(content) != "" {
				content = content[:indent] + Masked
			}
			out.WriteString(content + l[len(strings.TrimRight(l, "\r\n")):])
			continue
		}
		within = -1
		if found := line.FindStringSubmatch(content); found != nil && sensitiveName.MatchString(found[3]) && !harmless.MatchString(found[3]) {
			within = len(found[1])
			if isSecret(found[3], found[4]) {
				content = found[1] + found[2] + found[4][:len(found[4])-len(strings.TrimLeft(found[4], " \t"))] + Masked
			}
		}
		out.WriteString(content + l[len(strings.TrimRight(l, "\r\n")):])
	}
	return out.String()
}
