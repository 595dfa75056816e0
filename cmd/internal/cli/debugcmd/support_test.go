// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"bytes"
	"errors"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/health/support"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPrintSupport(t *testing.T) {
	var a support.Archive
	a.Add("inventory.yaml", "the inventory file", []byte("cluster: demo\n"), nil)
	a.Add("api/nodes.json", "objects of the API: nodes", []byte("{}"), nil)
	a.Add("api/kube-system/pods.json", "objects of the API: kube-system/pods", nil, errors.New("API server: 503: etcd is not ready"))
	for _, host := range []string{"cp-1", "w-1", "w-2"} {
		a.Add("hosts/"+host+"/journal.txt", "the last 10000 lines that muster's units have logged", bytes.Repeat([]byte("a line\n"), 10000), nil)
		a.Add("hosts/"+host+"/configuration.txt", "configuration files of muster's units", []byte("a: b\n"), nil)
	}
	a.Lacks("logs and configuration of host w-3: reach 192.0.2.4:22: no answer within 15s")
	var out bytes.Buffer
	if err := printSupport(&out, &a, "muster-support-demo-20260301-120000.tar.gz"); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "support.golden", out.Bytes())
	clitest.Fits(t, out.String())
}
