// SPDX-License-Identifier: Apache-2.0

// Package kubetest serves collections in pages, as an API server does.
package kubetest

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/muster-project/muster/internal/kube"
)

// Collection serves count objects at a path, and none elsewhere. object returns the JSON of each. Like SSH,
// it refuses answers of more than 16 MiB.
func Collection(at string, count int, object func(i int) string) kube.Get {
	return func(path string) ([]byte, error) {
		u, err := url.Parse(path)
		if err != nil || u.Path != at {
			return []byte(`{}`), err
		}
		first, _ := strconv.Atoi(u.Query().Get("continue"))
		end, next := count, ""
		if limit, err := strconv.Atoi(u.Query().Get("limit")); err == nil && first+limit < count {
			end, next = first+limit, strconv.Itoa(first+limit)
		}
		body := fmt.Appendf(nil, `{"metadata":{"continue":%q},"items":[`, next)
		for i := first; i < end; i++ {
			if i > first {
				body = append(body, ',')
			}
			if body = append(body, object(i)...); len(body) > 16<<20 {
				return nil, kube.ErrTooLarge
			}
		}
		return append(body, "]}"...), nil
	}
}
