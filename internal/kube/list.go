// SPDX-License-Identifier: Apache-2.0

// Package kube reads collections of the Kubernetes API in pages of a bounded size.
package kube

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// Get returns what an API server has at a path, which may have a query.
type Get func(path string) ([]byte, error)

// ErrTooLarge is the error of a Get whose answer exceeds the limit of its transport.
var ErrTooLarge = errors.New("the answer is too large")

// A page has at most pageItems objects, and about pageBytes if these are large: one may have 1.5 MiB.
const (
	pageItems = 500
	pageBytes = 6 << 20
	maxPages  = 100_000
)

// Page is one answer to a request for a collection.
type Page[T any] struct {
	Metadata struct {
		Continue           string // empty in the last page
		RemainingItemCount int    // 0 with a selector
	}
	Items []T
}

// List returns all objects of a collection. T has the fields to keep.
func List[T any](get Get, path string) ([]T, error) {
	var all []T
	if err := Each(get, path, func(item T) { all = append(all, item) }); err != nil {
		return nil, err
	}
	return all, nil
}

// Each passes the objects of a collection to visit, and holds one page at a time. A limit in the path is
// the largest size of a page. Errors of get are returned as they are.
func Each[T any](get Get, path string, visit func(T)) error {
	path, encoded, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(encoded)
	if err != nil {
		return fmt.Errorf("list %s: %w", path, err)
	}
	most, err := strconv.Atoi(query.Get("limit"))
	if err != nil {
		most = pageItems
	}
	limit := most
	for range maxPages {
		query.Set("limit", strconv.Itoa(limit))
		body, err := get(path + "?" + query.Encode())
		if errors.Is(err, ErrTooLarge) && limit > 1 {
			limit = max(limit/10, 1)
			continue
		} else if err != nil {
			return err
		}
		var page Page[T]
		if err := json.Unmarshal(body, &page); err != nil {
			return fmt.Errorf("decode %s: %w", path, err)
		}
		for _, item := range page.Items {
			visit(item)
		}
		switch page.Metadata.Continue {
		case "":
			return nil
		case query.Get("continue"):
			return fmt.Errorf("list %s: the server repeats its pages", path)
		}
		query.Set("continue", page.Metadata.Continue)
		limit = min(max(pageBytes*(len(page.Items)+1)/len(body), 1), most)
	}
	return fmt.Errorf("list %s: it has more than %d pages", path, maxPages)
}
