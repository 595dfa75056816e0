// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/mask"
)

// Fields are those of an API object, or of a part of it.
type Fields = map[string]any

// dryRun returns the object, and what Do would make of the same version of it.
func (o Object) dryRun(ctx context.Context, h *host.Host) (before, after Fields, err error) {
	for range ObjectTries {
		have, err := h.API.Call(ctx, o.As, kube.Call{Method: http.MethodGet, Path: o.URL("")})
		if err != nil {
			return nil, nil, err
		}
		want, err := o.Apply(ctx, h, "&dryRun=All")
		if err != nil {
			return nil, nil, err
		}
		if version(have) == version(want) {
			before, errBefore := applicable(have)
			after, errAfter := applicable(want)
			return before, after, errors.Join(errBefore, errAfter)
		}
	}
	return nil, nil, fmt.Errorf("%s: gave up after %d conflicts: another client keeps changing it", o, ObjectTries)
}

// applicable decodes an object without the fields that the API server writes.
func applicable(object []byte) (Fields, error) {
	var all Fields
	dec := json.NewDecoder(strings.NewReader(string(object)))
	dec.UseNumber()
	if err := dec.Decode(&all); err != nil {
		return nil, fmt.Errorf("decode object: %w", err)
	}
	delete(all, "status")
	meta, _ := all["metadata"].(Fields)
	maps.DeleteFunc(meta, func(key string, _ any) bool {
		return key != "name" && key != "namespace" && key != "labels" && key != "annotations"
	})
	return all, nil
}

// project returns the fields of an object that are in the applied document, or that differ in another version of
// the object. A list that differs is taken as a whole.
func project(object, other, applied Fields) Fields {
	result := make(Fields)
	for key, value := range object {
		wanted, isApplied := applied[key]
		same := reflect.DeepEqual(value, other[key])
		inner, isMap := value.(Fields)
		switch {
		case same && isApplied:
			result[key] = wanted // without defaults, and without what other clients have added
		case same:
		case isMap:
			otherInner, _ := other[key].(Fields)
			appliedInner, _ := wanted.(Fields)
			result[key] = project(inner, otherInner, appliedInner)
		default:
			result[key] = value
		}
	}
	return result
}

// readable returns an object in JSON as YAML, and the same without secrets.
func readable(object string) (text, masked string, err error) {
	safe, err := mask.JSON([]byte(object))
	if err != nil {
		return "", "", err
	}
	text, err = asYAML([]byte(object))
	masked, errMasked := asYAML(safe)
	return text, masked, errors.Join(err, errMasked)
}

func asYAML(document []byte) (string, error) {
	var value any
	if err := yaml.Unmarshal(document, &value); err != nil { // which keeps integers, unlike package json
		return "", err
	}
	var text strings.Builder
	enc := yaml.NewEncoder(&text)
	enc.SetIndent(2)
	err := errors.Join(enc.Encode(value), enc.Close())
	return text.String(), err
}
