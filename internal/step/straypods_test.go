// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

const flannelEnv = "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.3.1/24\nFLANNEL_IPV6_NETWORK=fd00::/48\nFLANNEL_IPV6_SUBNET=fd00:0:0:3::1/64\n"

func attach(w world, name, address string, runs bool) {
	w.Write(templates.CNIResultsDir+"/muster-"+name, 0o600, fmt.Sprintf(`{"containerId": %q, "netns": "/run/netns/%[1]s",
		"cniArgs": [["K8S_POD_NAMESPACE", "web"], ["K8S_POD_NAME", %[1]q]], "result": {"ips": [{"address": %q}]}}`, name, address))
	if runs {
		w.Write("/run/netns/"+name, 0o600, "")
	}
}

func strayPodsSample() sample {
	stray := func(w world) { attach(w, "old", "10.244.1.7/24", true) }
	return sample{
		kind: "no-stray-pods",
		make: func(w world) step.Step {
			w.Write(templates.FlannelSubnetEnv, 0o644, flannelEnv)
			stray(w)
			w.Write("/opt/muster/bin/ctr", 0o755, "")
			w.Exec.Programs["/opt/muster/bin/ctr"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
				return "", os.Remove(w.Host.Path("/run/netns/" + argv[len(argv)-1]))
			}
			return hoststep.NoStrayPods{Timeout: time.Minute}
		},
		corrupt: map[string]func(world){"another subnet": stray},
		silence: loop(templates.FlannelSubnetEnv),
	}
}

func TestStrayPods(t *testing.T) {
	w := steptest.New(t)
	w.Write(templates.FlannelSubnetEnv, 0o644, flannelEnv)
	for name, address := range map[string]string{
		"a": "10.244.1.7/24", "b": "fd00:0:0:1::7/64", "own": "10.244.3.7/24", "own6": "fd00:0:0:3::7/64", "loopback": "127.0.0.1/8", "underlay": "192.0.2.7/32",
	} {
		attach(w, name, address, true)
	}
	attach(w, "before-the-boot", "10.244.1.8/24", false)
	if got, err := hoststep.StrayPods(w.Host); err != nil || fmt.Sprint(got) != "[web/a (10.244.1.7) web/b (fd00:0:0:1::7)]" {
		t.Errorf("%s, %v", got, err)
	}
}
