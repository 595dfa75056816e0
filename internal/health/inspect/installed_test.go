// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
)

// outputs are what hosts print for any command. Others do not answer.
type outputs map[string]string

func (o outputs) Run(_ context.Context, host string, _ ...string) ([]byte, error) {
	if out, ok := o[host]; ok {
		return []byte(out), nil
	}
	return nil, errors.New("no route")
}

func TestUnitsOfAHost(t *testing.T) {
	hosts := outputs{"w-1": "NRestarts=2\nMemoryCurrent=4096\nLoadState=loaded\nActiveState=active\nSubState=running\nStateChangeTimestamp=Sat 09:00\n\n" +
		"MemoryCurrent=[not set]\nLoadState=not-found\nActiveState=inactive\nSubState=dead\nStateChangeTimestamp=\n"}
	got, err := unitsOn(t.Context(), hosts, "w-1", []string{"a", "b"})
	if want := []Unit{{"a", "active", "running", "Sat 09:00", 2, 4096}, {Name: "b", State: "inactive", Sub: "not-found"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got, err := unitsOn(t.Context(), hosts, "w-1", []string{"a", "b", "c"}); err == nil {
		t.Errorf("a unit is missing: got %+v", got)
	}
}

func TestReleasesOfHosts(t *testing.T) {
	const dir = "/opt/muster/releases/kubernetes/"
	both := "/opt/muster/releases \n/opt/muster/releases/kubernetes \n" + dir + "1.36.8-aaa \n" + dir + "1.37.0-rc.1-bbb \n/opt/muster/bin/muster-node \n/opt/muster/bin/kubelet " + dir
	got, failed := Releases(t.Context(), outputs{"cp-1": both + "1.37.0-rc.1-bbb/bin/kubernetes\n", "w-1": both + "1.36.8-aaa/bin/kubernetes\n"}, []string{"cp-1", "w-1", "w-2"})
	if want := "[{kubernetes 1.36.8 [w-1] [cp-1]} {kubernetes 1.37.0-rc.1 [cp-1] [w-1]}] [w-2: no route]"; fmt.Sprint(got, failed) != want {
		t.Errorf("got %v %v", got, failed)
	}
}
