// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

// head has the fields that identify an object, and the items of a list.
type head struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Metadata   struct {
		Name      string `yaml:"name"`
		Namespace string `yaml:"namespace"`
	} `yaml:"metadata"`
	Items []yaml.Node `yaml:"items"`
}

// asWritten returns the objects in the order and style of the text, or an error with its line. The library may change
// a value when it encodes it again, such as a folded text.
func asWritten(text string) ([]Object, error) {
	var all []Object
	documents := yaml.NewDecoder(strings.NewReader(text))
	for n := 1; ; n++ {
		var document yaml.Node
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err == nil {
			all, err = add(all, &document)
		}
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", n, yamlerror.Locate([]byte(text), err))
		}
	}
}

func add(all []Object, node *yaml.Node) ([]Object, error) {
	if node.Kind == yaml.DocumentNode && node.Content[0].Tag == "!!null" {
		return all, nil
	}
	var h head
	if err := node.Decode(&h); err != nil {
		return nil, err
	}
	if strings.HasSuffix(h.Kind, "List") && h.Metadata.Name == "" {
		for i := range h.Items {
			var err error
			if all, err = add(all, &h.Items[i]); err != nil {
				return nil, fmt.Errorf("item %d: %w", i+1, err)
			}
		}
		return all, nil
	}
	if h.APIVersion == "" || h.Kind == "" || h.Metadata.Name == "" {
		return nil, errors.New("no apiVersion, kind or metadata.name")
	}
	text, err := yaml.Marshal(node)
	return append(all, Object{h.APIVersion, h.Kind, h.Metadata.Namespace, h.Metadata.Name, string(text)}), err
}

// hasWrongKeys reports whether an error of asWritten is about a key that is repeated or has the wrong type.
func hasWrongKeys(err error) bool { return errtree.Has[*yaml.TypeError](err) }

// joined returns one text with all objects.
func joined(all []Object) string {
	var text strings.Builder
	for _, o := range all {
		text.WriteString("---\n" + o.YAML)
	}
	return text.String()
}
