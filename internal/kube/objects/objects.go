// SPDX-License-Identifier: Apache-2.0

// Package objects splits files for `kubectl apply` into their objects.
package objects

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	kjson "k8s.io/apimachinery/pkg/util/json"
	kyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// Object is one API object.
type Object struct {
	APIVersion string
	Kind       string
	Namespace  string // empty for the default one, and for objects without a namespace
	Name       string
	YAML       string // one document
}

// fields are those of an object of any kind.
type fields = map[string]any

// Parse returns the objects that kubectl reads from a text, in their order, with the items of lists in place of the
// lists. It ignores documents that are empty, as templates often leave them, and leaves out fields that only the cluster may set.
func Parse(text string) ([]Object, error) {
	all, err := decode(text)
	written, located := asWritten(text)
	if hasWrongKeys(located) { // kubectl would silently take the last of two objects without a separator
		err = located
	} else if located == nil && len(all) != len(written) { // kubectl does not know all separators and encodings of YAML
		all, err = decode(joined(written))
	}
	if err != nil {
		return nil, explain(text, cmp.Or(located, err))
	}
	for i, o := range all {
		// Clusters know a Job that has run by the checksum of its text, so that stays as written wherever it can.
		if i < len(written) && means(written[i].YAML, o.YAML) {
			all[i].YAML = written[i].YAML
		} else if sorted, _ := yaml.JSONToYAML([]byte(o.YAML)); means(string(sorted), o.YAML) {
			all[i].YAML = string(sorted)
		}
	}
	return all, nil
}

// means reports whether the API server reads a document as the given JSON.
func means(document, asJSON string) bool {
	read, err := yaml.YAMLToJSON([]byte(document))
	return err == nil && string(read) == asJSON
}

// decode reads as k8s.io/cli-runtime/pkg/resource.StreamVisitor does. The documents that it returns are JSON.
func decode(text string) ([]Object, error) {
	var all []Object
	documents := kyaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096)
	for n := 1; ; n++ {
		var raw json.RawMessage
		err := documents.Decode(&raw)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		var object fields
		if err == nil && len(raw) > 0 {
			err = kjson.Unmarshal(raw, &object)
		}
		if err == nil && object != nil {
			all, err = appendObject(all, object)
		}
		if err != nil {
			return nil, fmt.Errorf("document %d: %w", n, err)
		}
	}
}

func appendObject(all []Object, object fields) (_ []Object, err error) {
	var o Object
	meta, _ := object["metadata"].(fields)
	o.APIVersion, _ = object["apiVersion"].(string)
	o.Kind, _ = object["kind"].(string)
	o.Namespace, _ = meta["namespace"].(string)
	o.Name, _ = meta["name"].(string)
	if strings.HasSuffix(o.Kind, "List") && o.Name == "" {
		items, _ := object["items"].([]any)
		for i := range items {
			item, _ := items[i].(fields)
			if all, err = appendObject(all, item); err != nil {
				return nil, fmt.Errorf("item %d: %w", i+1, err)
			}
		}
		return all, nil
	}
	if o.APIVersion == "" || o.Kind == "" || o.Name == "" {
		return nil, errors.New("apiVersion, kind or metadata.name is missing or is not a string")
	}
	// `kubectl get` prints these.
	for _, key := range []string{"uid", "resourceVersion", "managedFields"} {
		delete(meta, key)
	}
	if o.Kind == "ClusterRole" && object["aggregationRule"] != nil { // a controller writes its rules
		delete(object, "rules")
	}
	text, err := json.Marshal(object)
	o.YAML = string(text)
	return append(all, o), err
}

var (
	kustomization = regexp.MustCompile(`(?m)^apiVersion: *kustomize\.config\.k8s\.io/`)
	placeholder   = regexp.MustCompile(`(?m)^[ \t]*(- |[\w./-]+: )?\{\{`)
)

// explain recognizes the files that another program has to turn into a manifest.
func explain(text string, err error) error {
	if kustomization.MatchString(text) {
		return errors.New("it is a kustomization: list its directory under the key manifests, or use the output of `kubectl kustomize`")
	}
	if at := placeholder.FindStringIndex(text); at != nil {
		return fmt.Errorf("%w; line %d looks like a template that was not rendered", err, strings.Count(text[:at[0]], "\n")+1)
	}
	return err
}
