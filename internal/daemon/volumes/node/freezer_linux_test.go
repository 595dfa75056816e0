// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPodsAreThawedWithinTheLimitAlthoughTheCopyHangs(t *testing.T) {
	dir := t.TempDir()
	f := Freezer{Kubelet: dir, Pods: dir, Frozen: t.TempDir()}
	group := dir + "/kubepods-burstable.slice/kubepods-burstable-pod1_2.slice"
	err := errors.Join(os.MkdirAll(dir+"/pods/1-2/volumes/kubernetes.io~local-volume/pv", 0o700), os.MkdirAll(group, 0o700),
		os.WriteFile(group+"/cgroup.freeze", nil, 0o600), os.WriteFile(group+"/cgroup.events", []byte("frozen 1\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	state := func() string {
		text, _ := os.ReadFile(group + "/cgroup.freeze")
		return string(text)
	}
	synctest.Test(t, func(t *testing.T) {
		var states []string
		pause, err := f.While(t.Context(), []string{"pv"}, 2*time.Second, func(context.Context) error {
			states = append(states, state())
			time.Sleep(time.Minute)
			states = append(states, state())
			return nil
		})
		if err == nil || pause > 2*time.Second || !slices.Equal(states, []string{"1", "0"}) {
			t.Errorf("a pause of %s with the states %q: %v", pause, states, err)
		}
	})
}
