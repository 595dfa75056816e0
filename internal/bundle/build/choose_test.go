// SPDX-License-Identifier: Apache-2.0

package build

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// upstreamSite has files for arm64 at the addresses of their projects, with checksums in their formats.
func upstreamSite(t *testing.T) *site {
	s := &site{files: map[string][]byte{}}
	add := func(address, checksumFile, format string, members ...string) {
		var files [][2]string
		for _, m := range members {
			files = append(files, [2]string{m, "released"})
		}
		s.files[address] = tgz(t, files...)
		s.files[strings.Replace(checksumFile, "*", address, 1)] = []byte(strings.NewReplacer("SUM", sha(s.files[address]), "NAME", path.Base(address)).Replace(format))
	}
	for name := range strings.FieldsSeq("kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl") {
		add("dl.k8s.io/release/v"+kubernetes.Newest().Version+"/bin/linux/arm64/"+name, "*.sha256", "SUM")
	}
	const line = "SUM  NAME\n"
	at := func(repository, version, file string) string {
		return fmt.Sprintf("github.com/%s/releases/download/v%s/%s", repository, version, strings.Replace(file, "*", version, 1))
	}
	add(at("containerd/containerd", containerdVersion, "containerd-static-*-linux-arm64.tar.gz"), "*.sha256sum", line, "bin/containerd", "bin/containerd-shim-runc-v2", "bin/ctr")
	add(at("opencontainers/runc", runcVersion, "runc.arm64"), at("opencontainers/runc", runcVersion, "runc.sha256sum"), line)
	add(at("containernetworking/plugins", cniVersion, "cni-plugins-linux-arm64-v*.tgz"), "*.sha256", line,
		strings.Fields("./bandwidth ./bridge ./dhcp ./dummy ./firewall ./host-device ./host-local ./ipvlan ./loopback ./macvlan ./portmap ./ptp ./sbr ./static ./tap ./tuning ./vlan ./vrf")...)
	add(at("flannel-io/flannel", flannelVersion, "flannel-v*-linux-arm64.tar.gz"), flannelDigests,
		`{"assets": [{"name": "other", "digest": null}, {"name": "NAME", "digest": "sha256:SUM"}]}`, "flanneld")
	add(at("coredns/coredns", corednsVersion, "coredns_*_linux_arm64.tgz"), "*.sha256", line, "coredns")
	add("get.helm.sh/helm-v"+helmVersion+"-linux-arm64.tar.gz", "*.sha256sum", line, "linux-arm64/helm")
	add(at("derailed/k9s", k9sVersion, "k9s_Linux_arm64.tar.gz"), at("derailed/k9s", k9sVersion, "checksums.sha256"), line, "k9s")
	add(at("kubernetes-sigs/cri-tools", crictlVersion, "crictl-v*-linux-arm64.tar.gz"), "*.sha256", "SUM\n", "crictl")
	return s
}

const flannelDigests = "api.github.com/repos/flannel-io/flannel/releases/tags/v" + flannelVersion

// compiled builds all artifacts that have a release for arm64, with a fake compiler, and returns those that it was used for.
func (y *yard) compiled(t *testing.T) (names []string) {
	t.Helper()
	all := slices.DeleteFunc(catalogue(kubernetes.Newest().Version), func(r recipe) bool { return r.release == nil })
	for i := range all {
		all[i].makers, all[i].image, all[i].diskMiB = []maker{testMaker{in: "compiled"}}, nil, 1
	}
	y.options.Architectures, y.options.Groups = []string{"arm64"}, []string{bundle.Core, bundle.Client}
	for _, a := range y.mustBuild(t, forArchitectures(all)).Artifacts() {
		if _, ok := a.File("file"); ok {
			names = append(names, a.Name)
		}
	}
	return names
}

func TestDownload(t *testing.T) {
	y, mirror, empty := newYard(t), upstreamSite(t).store(t), t.TempDir()
	for _, c := range []struct {
		name, mirror string
		download     bool
		compiled     int
	}{
		{"not asked for", mirror, false, 11},
		{"an empty mirror", empty, true, 11},
		{"a mirror with http", "http://mirror.invalid", true, 11},
		{"a whole mirror", mirror, true, 0},
		{"offline afterwards", empty, true, 0},
		{"a plain build afterwards", empty, false, 0},
	} {
		t.Setenv(download.MirrorVariable, c.mirror)
		y.options.Download = c.download
		if got := y.compiled(t); len(got) != c.compiled {
			t.Errorf("%s: compiled %q", c.name, got)
		}
		if strings.Contains(y.told(), "noted") != (c.download && c.compiled > 0) {
			t.Errorf("%s: %s", c.name, y.told())
		}
	}
	y.options.Out = t.TempDir()
	if got := y.compiled(t); len(got) != 11 {
		t.Errorf("a plain build of another bundle has compiled only %q", got)
	}
}

func TestDownloadRefusesAWrongFile(t *testing.T) {
	y, s := newYard(t), newSite(t)
	s.files["v1/bin/kubelet"][0]++
	t.Setenv(download.MirrorVariable, s.store(t))
	y.options.Download = true
	if _, err := y.build(t, []recipe{released()}); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("got %v", err)
	}
}

func TestFromACopyOfUpstream(t *testing.T) {
	y, s := newYard(t), upstreamSite(t)
	delete(s.files, flannelDigests)
	y.options.From = s.store(t)
	if got := y.compiled(t); !slices.Equal(got, []string{"flannel-arm64"}) {
		t.Errorf("compiled %q", got)
	}
}

func TestFromTheLegacyLayout(t *testing.T) {
	y, s := newYard(t), &site{files: map[string][]byte{}}
	shorten := strings.NewReplacer("dl.k8s.io/release/", "", "/releases/download", "", "-static", "", "github.com/containernetworking/", "cni-",
		"github.com/containerd/", "", "github.com/opencontainers/", "", "github.com/flannel-io/", "", "github.com/coredns/", "")
	for name, data := range upstreamSite(t).files {
		s.files[shorten.Replace(name)] = []byte(strings.Replace(string(data), "containerd-static-", "containerd-", 1))
		if strings.Contains(name, "/flannel-v") {
			s.files[shorten.Replace(name)+".sha256"] = []byte(sha(data))
		}
	}
	y.options.From = s.store(t)
	if got := y.compiled(t); !slices.Equal(got, []string{"crictl-arm64", "k9s-arm64"}) { // which that layout does not have
		t.Errorf("compiled %q", got)
	}
}

// firewall drops all packets.
type firewall struct{}

func (firewall) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestSilentServersCostOneTimeout(t *testing.T) {
	t.Setenv(download.MirrorVariable, "")
	o := newYard(t).options
	o.Download, o.Client = true, &http.Client{Transport: firewall{}}
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		got, err := builder{o, &workshop{}, cache{o.Cache}}.chooseMakers(t.Context(), []recipe{released(), runc(), flannel()})
		if err != nil || time.Since(begun) > 10*time.Second || slices.ContainsFunc(got, func(r recipe) bool { return r.downloaded }) {
			t.Errorf("after %s: %+v, %v", time.Since(begun), got, err)
		}
	})
}

func TestDownloadNeedsOnlyGo(t *testing.T) {
	t.Setenv(download.MirrorVariable, upstreamSite(t).store(t))
	t.Setenv("PATH", t.TempDir())
	o := newYard(t).options
	o.Download, o.Architectures = true, []string{"arm64"}
	recipes, err := selectRecipes(forArchitectures(catalogue(o.Kubernetes)), o)
	if err == nil {
		recipes, err = builder{o, &workshop{cache: o.Cache}, cache{o.Cache}}.chooseMakers(t.Context(), recipes)
	}
	if err != nil || len(recipes) == 0 {
		t.Fatal(len(recipes), err)
	}
	for _, r := range recipes {
		if slices.ContainsFunc(r.tools(), func(needed tool) bool { return needed != goTool() }) {
			t.Errorf("%s needs %+v", r.name, r.tools())
		}
	}
}

func TestBusyboxWithAndWithoutMergedUsr(t *testing.T) {
	for _, bin := range []string{"bin", "usr/bin"} {
		dir := t.TempDir()
		for name, script := range map[string]string{"apt-get": ": >b.deb", "dpkg-deb": `mkdir -p "$3/` + bin + `" && : >"$3/` + bin + `/busybox"`} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
		if err := busybox().make(t.Context(), &workshop{cache: dir}, dir); err != nil {
			t.Errorf("%s: %v", bin, err)
		}
	}
}

// overloaded answers the first requests with 429.
type overloaded struct{ refusals atomic.Int32 }

func (o *overloaded) RoundTrip(*http.Request) (*http.Response, error) {
	if o.refusals.Add(-1) >= 0 {
		return &http.Response{StatusCode: http.StatusTooManyRequests, Body: http.NoBody}, nil
	}
	return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
}

func TestOnlyAMissingFileIsCompiled(t *testing.T) {
	t.Setenv(download.MirrorVariable, "")
	o := newYard(t).options
	for refusals, downloaded := range map[int32]bool{2: false, 100: true} {
		server := &overloaded{}
		server.refusals.Store(refusals)
		o.Download, o.Client = true, &http.Client{Transport: server}
		synctest.Test(t, func(t *testing.T) {
			got, err := builder{o, &workshop{}, cache{o.Cache}}.chooseMakers(t.Context(), []recipe{released()})
			if err != nil || got[0].downloaded != downloaded {
				t.Errorf("after %d refusals: %+v, %v", refusals, got, err)
			}
		})
	}
}

func TestAnOldListOfPackagesHasNoBusybox(t *testing.T) {
	dir := t.TempDir()
	const script = `#!/bin/sh
test "$1" = --print-uris && echo "'http://mirror.invalid/b.deb' b.deb 1 SHA256:0"`
	if err := os.WriteFile(filepath.Join(dir, "apt-get"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	w := &workshop{cache: dir}
	if _, err := busybox().inputs(t.Context(), w); err != nil || hasBusybox(t.Context(), w) {
		t.Errorf("the list has the package (%v), and its download must fail", err)
	}
}
