// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubetest"
)

type numbered struct{ N int }

func TestListHasEachObjectOnce(t *testing.T) {
	for _, c := range []struct{ count, firstLarge, size int }{{0, 0, 0}, {500, 0, 10}, {1001, 0, 10}, {150, 0, 200_000}, {620, 600, 1_500_000}} {
		get := kubetest.Collection("/pods", c.count, func(i int) string {
			if i < c.firstLarge {
				return fmt.Sprintf(`{"n":%d}`, i)
			}
			return fmt.Sprintf(`{"n":%d,"pad":"%s"}`, i, strings.Repeat("x", c.size))
		})
		all, err := kube.List[numbered](func(path string) ([]byte, error) {
			if !strings.Contains(path, "fieldSelector=a%3Db") {
				t.Errorf("%s lacks the selector", path)
			}
			return get(path)
		}, "/pods?fieldSelector=a%3Db")
		if err != nil || len(all) != c.count {
			t.Fatalf("%+v: %d objects, %v", c, len(all), err)
		}
		for i, o := range all {
			if o.N != i {
				t.Fatalf("%+v: object %d is %d", c, i, o.N)
			}
		}
	}
}

func TestListReturnsNoPartOfACollection(t *testing.T) {
	for _, want := range []error{errors.New("410 Gone"), kube.ErrTooLarge} {
		all, err := kube.List[numbered](func(path string) ([]byte, error) {
			if strings.Contains(path, "continue") {
				return nil, want
			}
			return []byte(`{"metadata":{"continue":"1"},"items":[{}]}`), nil
		}, "/pods")
		if all != nil || !errors.Is(err, want) {
			t.Errorf("%v, %v", all, err)
		}
	}
}
