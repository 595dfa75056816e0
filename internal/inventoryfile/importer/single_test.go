// SPDX-License-Identifier: Apache-2.0

package importer_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"golang.org/x/text/encoding/unicode"

	"github.com/muster-project/muster/internal/inventoryfile/importer"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// imported returns the new file with its faults, or the error.
func imported(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := importer.Read(name)
	if err != nil {
		return err.Error() + "\n"
	}
	if faults := d.Settle(); faults != nil {
		return fmt.Sprintf("%s%v\n", d.Text(), faults)
	}
	return string(d.Text())
}

func TestSingleFilesInAnyEncoding(t *testing.T) {
	t.Setenv("SSH_PORT", "")
	archive, err := txtar.ParseFile("testdata/single/files.txtar")
	if err != nil {
		t.Fatal(err)
	}
	common := regexp.MustCompile(`(?m)^(apiVersion: .*|cluster: demo|# The files name no version.*\nkubernetes: .*|)\n`)
	dir := t.TempDir()
	var all bytes.Buffer
	for _, f := range archive.Files {
		t.Run(f.Name, func(t *testing.T) {
			t.Chdir(dir)
			want := imported(t, f.Name, string(f.Data))
			fmt.Fprintf(&all, "-- %s --\n%s\n", f.Name, common.ReplaceAllString(strings.ReplaceAll(want, dir, "DIR"), ""))
			windows := strings.ReplaceAll(string(f.Data), "\n", "  \r\n")
			little, errLittle := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
			big, errBig := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(windows)
			if err := errors.Join(errLittle, errBig); err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{windows, "\ufeff" + string(f.Data), little, big} {
				if got := imported(t, f.Name, text); got != want {
					t.Errorf("from %.20q:\n%s\nwant\n%s", text, got, want)
				}
			}
		})
	}
	golden.Equal(t, "single/files.golden", all.Bytes())
}

func TestTooManyHosts(t *testing.T) {
	for head, host := range map[string]string{
		"[kube_node]\n%s":          "h%d\n",
		"kube_node: {hosts: {%s}}": "h%d,",
		"%s":                       "Host h%d\n HostName a\n",
		"{apiVersion: k0sctl.k0sproject.io/v1beta1, spec: {hosts: [%s]}}": "{hostname: h%d},",
		"{apiVersion: v1, kind: NodeList, items: [%s]}":                   "{metadata: {name: h%d}},",
		`{"workers": {"type": "string", "value": "%s"}}`:                  "fd00::%x ",
	} {
		var hosts strings.Builder
		for i := range 10001 {
			fmt.Fprintf(&hosts, host, i)
		}
		if _, err := importer.ReadWithInput(strings.NewReader(fmt.Sprintf(head, &hosts)), "-"); err == nil || !strings.Contains(err.Error(), "more than 10000 hosts") {
			t.Errorf("%s: %v", head, err)
		}
	}
}
