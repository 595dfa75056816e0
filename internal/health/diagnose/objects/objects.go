// SPDX-License-Identifier: Apache-2.0

// Package objects reads lists of Kubernetes objects for the diagnoses.
package objects

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Getter reads from the API server.
type Getter interface {
	// Get returns the answer to a GET of a path with its query.
	Get(ctx context.Context, path string) ([]byte, error)
}

// pageSize is how many objects one answer has, unless the query has another limit. A pod has 5 to
// 20 KB.
const pageSize = 500

// List returns all objects of a path such as /api/v1/pods that match a query.
func List[T any](ctx context.Context, from Getter, path string, query url.Values) ([]T, error) {
	all, err := kube.List[T](func(path string) ([]byte, error) { return from.Get(ctx, path) }, path+"?"+query.Encode())
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return all, nil
}

// Page returns the next objects of a list, and what to continue from, which is empty before the
// first page and after the last one.
func Page[T any](ctx context.Context, from Getter, path string, query url.Values, next string) (items []T, more string, err error) {
	page := url.Values{"limit": {strconv.Itoa(pageSize)}}
	maps.Copy(page, query)
	if next != "" {
		page.Set("continue", next)
	}
	body, err := from.Get(ctx, path+"?"+page.Encode())
	if err != nil {
		return nil, "", fmt.Errorf("read %s: %w", path, err)
	}
	var list kube.Page[T]
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, "", fmt.Errorf("decode %s: %w", path, err)
	}
	return list.Items, list.Metadata.Continue, nil
}

// Path returns the path of a list: api is /api/v1 or /apis/GROUP/VERSION, and no namespace is
// all of them.
func Path(api, namespace, resource string) string {
	return kube.In(api+"/"+resource, namespace)
}

// Named is the query for the object of a name. Unlike a GET of the object, it has an empty
// answer and no error if there is none.
func Named(name string) url.Values { return url.Values{"fieldSelector": {"metadata.name=" + name}} }

// Warnings returns the warnings about objects of a kind in a namespace, or in all, by the
// objects' NAMESPACE/NAME. The API server keeps them for an hour.
func Warnings(ctx context.Context, from Getter, namespace, kind string) (map[string][]string, error) {
	type event struct {
		InvolvedObject  kube.Meta
		Reason, Message string
	}
	events, err := List[event](ctx, from, kube.In(kube.Events, namespace), url.Values{"fieldSelector": {"type=Warning,involvedObject.kind=" + kind}})
	all := make(map[string][]string, len(events))
	for _, e := range events {
		name := e.InvolvedObject.String()
		all[name] = append(all[name], strings.TrimSpace(e.Reason+": "+e.Message))
	}
	return all, err
}
