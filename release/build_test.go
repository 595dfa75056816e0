// SPDX-License-Identifier: Apache-2.0

package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// fakeGo is a Go command that builds a muster whose bundles have only their version.
const fakeGo = `#!/bin/bash
case $* in
*/manual\ *) exec touch "${*: -1}/muster.1" ;;
*/checksums\ -check) exec test -n "$RECORDED" ;;
*/nfpm@*) echo "$ARCH $VERSION" >"${*: -1}"; exit ;;
esac
out=${*: -2:1}
cat >"$out" <<'END'
#!/bin/bash
case $2 in
versions) printf 'KUBERNETES BUNDLE DIRECTORY\n1.37.3 not built a\n1.36.8 not built b\n' ;;
build) mkdir -p "${*: -1}" && echo "$4" >"${*: -1}/index.json" && echo "${6/,/-}" >>"${*: -1}/arch" ;;
pack) cp "$4/index.json" "$6/muster-bundle-$(cat "$4/index.json")-$(cat "$4/arch").zip" ;;
sbom) cat "$4/index.json" ;;
esac
END
chmod +x "$out"
`

func TestReleaseHasEachSupportedVersion(t *testing.T) {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Skip("a release is built on Linux with amd64")
	}
	dist, program := t.TempDir(), filepath.Join(t.TempDir(), "go")
	if err := os.WriteFile(program, []byte(fakeGo), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GO", program)
	t.Setenv("RELEASE_KEY", filepath.Join(t.TempDir(), "none"))
	t.Setenv("VERSION", "0.9.1")
	if exec.CommandContext(t.Context(), "./build.sh", dist).Run() == nil {
		t.Error("a release was built without the checksums of the projects' files")
	}
	t.Setenv("RECORDED", "yes")
	run(t, ".", "./build.sh", dist)
	sums, err := os.ReadFile(filepath.Join(dist, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"muster-linux-amd64.deb": "amd64 0.9.1", "muster-linux-arm64.rpm": "arm64 0.9.1",
		"muster.rb": "/v0.9.1/muster-darwin-arm64\"\n      sha256 \"" + regexp.MustCompile(`(\w+)  muster-darwin-arm64`).FindStringSubmatch(string(sums))[1],
	} {
		if text, err := os.ReadFile(filepath.Join(dist, name)); !strings.Contains(string(text), want) || !strings.Contains(string(sums), name) {
			t.Errorf("%s has %q, %v; checksums:\n%s", name, text, err, sums)
		}
	}
	for _, v := range []string{"1.37.3", "1.36.8"} {
		for _, name := range []string{"muster-bundle-" + v + "-amd64.zip", "muster-bundle-" + v + "-arm64.zip", "muster-bundle-" + v + "-amd64-arm64.zip", "muster-sbom-" + v + ".cdx.json"} {
			if text, err := os.ReadFile(filepath.Join(dist, name)); string(text) != v+"\n" || !strings.Contains(string(sums), name) {
				t.Errorf("%s has %q, %v; checksums:\n%s", name, text, err, sums)
			}
		}
	}
}
