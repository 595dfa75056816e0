// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
)

func TestFilesAsPeopleHaveThem(t *testing.T) {
	const values = "charts: [{name: a, chart: 'oci://example.org/a', version: 1.0.0, values: [d/f.yaml]}]"
	for _, test := range []struct{ keys, file, want string }{
		{"ssh:\n  key: id\u00a0# for all", "", "6: a no-break space"},
		{"ssh:\n\u00a0 user: a\n\u00a0 port: 22", "", "6: a no-break space"},
		{"ssh:\n  user:\u00a0a\n  port: 22", "", "6: a no-break space"},
		{"# a\u00a0\nssh: {key: 'a\u00a0'}", "", "<nil>"},
		{values, "login:\n\u00a0 required: true", "(U+00A0) on line 2"},
		{values, "price: 5\u00a0kr\ntext: |\n  \u00a0a", "<nil>"},
		{"files:\n- path: /etc/motd\n  content: Contact:\u00a0ops, \u00a0or dev", "", "<nil>"},
		{"manifests: [d]", "kind: Pod", "d has the file f.yaml, which is no manifest"},
		{"manifests: [d]", "# nothing", "d has no objects"},
		{"manifests: [.]", "", "subdirectories are not read"},
		{"network: {cni: custom, manifests: [d/f.yaml]}", "sops: {mac: 'ENC[AES256_GCM,]'}", "is encrypted with sops"},
		{"registries: {servers: {example.org: {ca: d/f.yaml}}}", "\ufeff" + newCA(t), "<nil>"},
	} {
		dir := t.TempDir()
		if err := errors.Join(os.Mkdir(dir+"/d", 0o700), os.WriteFile(dir+"/d/f.yaml", []byte(test.file), 0o600)); err != nil {
			t.Fatal(err)
		}
		const head = "apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]\n"
		_, err := inventory.ParseIn(strings.NewReader(head+test.keys), dir)
		if got := fmt.Sprint(err); !strings.Contains(got, test.want) || strings.Count(got, "\n") > 1 {
			t.Errorf("%q with %q: got %s, want only %s", test.keys, test.file, got, test.want)
		}
	}
}

func newCA(t *testing.T) string {
	cert, _, err := pki.NewCA("test", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return string(cert)
}
