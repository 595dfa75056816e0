// SPDX-License-Identifier: Apache-2.0

package mask

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// JSON returns a document, such as a list of API objects, without secrets: the data of Secrets, values
// with sensitive names, those of environment variables and options of programs included, and what Text
// finds.
func JSON(document []byte) ([]byte, error) {
	var value any
	dec := json.NewDecoder(bytes.NewReader(document))
	dec.UseNumber()
	if err := dec.Decode(&value); err != nil {
		return nil, fmt.Errorf("decode the document to mask: %w", err)
	}
	return json.MarshalIndent(masked(value, false), "", " ")
}

// masked masks a value. Below a sensitive name all strings and numbers are secrets.
func masked(value any, secret bool) any {
	switch v := value.(type) {
	case map[string]any:
		return maskedObject(v, secret)
	case []any:
		for i, item := range v {
			previous := ""
			if i > 0 {
				previous, _ = v[i-1].(string)
			}
			text, isText := item.(string)
			isOption := isText && strings.HasPrefix(previous, "-") && !strings.Contains(previous, "=") && !strings.HasPrefix(text, "-")
			v[i] = masked(item, secret || isOption && isSecret(previous, text))
		}
	case string:
		return maskedString(v, secret)
	case json.Number:
		if secret {
			return Masked
		}
	}
	return value
}

func maskedObject(object map[string]any, secret bool) any {
	kind, _ := object["kind"].(string)
	variable, _ := object["name"].(string)
	for name, value := range object {
		_, isObject := value.(map[string]any)
		text, _ := value.(string)
		switch {
		case strings.HasPrefix(kind, "Secret") && (name == "data" || name == "stringData"):
			object[name] = masked(value, true)
		case kind == "SecretList" && name == "items":
			object[name] = maskedSecrets(value)
		case name == "value" && isSecret(variable, text):
			object[name] = masked(value, true)
		default: // a volume has an object with the name secret, and the name of the Secret in it
			object[name] = masked(value, secret || !isObject && sensitiveName.MatchString(name) && !harmless.MatchString(name))
		}
	}
	return object
}

// maskedSecrets masks the items of a list, which have no kind.
func maskedSecrets(items any) any {
	list, _ := items.([]any)
	for _, item := range list {
		if object, ok := item.(map[string]any); ok {
			object["kind"] = "Secret"
		}
	}
	return masked(items, false)
}

func maskedString(text string, secret bool) any {
	if secret && !harmlessValue.MatchString(text) {
		return Masked
	}
	// Such as the annotation kubectl.kubernetes.io/last-applied-configuration.
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		if inner, err := JSON([]byte(text)); err == nil {
			return string(inner)
		}
	}
	return Text(text)
}
