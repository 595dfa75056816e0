// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"fmt"
	"testing"
)

func TestWorkloadsFollowWhatTheirPodsRead(t *testing.T) {
	objects := []Manifest{
		{APIVersion: "v1", Kind: "Namespace", Name: "a"},
		{APIVersion: "v1", Kind: "ConfigMap", Name: "b"},
		{APIVersion: "apps/v1", Kind: "Deployment", Name: "c"},
		{APIVersion: "v1", Kind: "Secret", Name: "d"},
		{APIVersion: "apps/v1", Kind: "Deployment", Name: "e"},
		{APIVersion: "batch/v1", Kind: "Job", Name: "f"},
		{APIVersion: "v1", Kind: "Service", Name: "g"},
	}
	got := fmt.Sprint(batches(objects))
	if want := "[[Namespace a] [ConfigMap b Secret d] [Deployment c Deployment e] [Job f] [Service g]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
