// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/internal/lab"
)

// TestPushedImages has another registry with the same names as the pushed images, and lets the cluster's registry fail.
//
//verify:uses internal/bundle/modules/distribution internal/bundle/modules/local-path-provisioner
func TestPushedImages(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-pushed", Machines: lab.Standard(1, 0, 0, 2048), SmallKernel: true})
	u.edit(t, "\nhosts:\n", "\n"+userMirror+"addons: {local-path: {}, registry: {}}\nhosts:\n")
	u.edit(t, "[control-plane, etcd]", "[control-plane, etcd, worker]")
	u.mirror(t, helloImage(t, "hello from a stranger"), "shop/hello:1", "shop/hello:2", "shop/built:1")
	u.muster(t, "bundle", "build")
	u.muster(t, "init")
	ours := helloImage(t, "hello from us")
	u.muster(t, "images", "push", ours)
	u.pushedStay(t, ours)
}

// pushedStay expects that the archive was pushed as shop/hello:1.
func (u *user) pushedStay(t *testing.T, ours string) {
	const node = "cp-1"
	u.pushAsPipeline(t, node, ours, "shop/built:1")
	u.wantImage(t, node, "shop/built:1", "us")
	volume := u.kubectl(t, "get", "pv", "-o", "jsonpath={.items[0].spec.hostPath.path}{.items[0].spec.local.path}")

	t.Log("the registry is down")
	u.scaleRegistry(t, "0")
	u.wantNoImage(t, node, "shop/hello:1")
	u.wantNoImage(t, node, "shop/built:1")
	u.wantImage(t, node, "shop/hello:2", "a stranger")

	t.Log("the guard and the API are down, too")
	pull := func(image string) string {
		return u.on(t, node, "/opt/muster/bin/ctr -n test content fetch --hosts-dir /etc/containerd/muster-certs.d docker.io/"+image+" 2>&1 && echo PULLED || true")
	}
	u.on(t, node, "systemctl stop muster-image-guard kube-apiserver")
	if out := pull("shop/built:1"); strings.Contains(out, "PULLED") || !strings.Contains(out, "/run/muster-image-guard/ca.crt") {
		t.Errorf("a pushed image without the guard: %s", out)
	}
	u.on(t, node, "systemctl start muster-image-guard")
	if out := pull("shop/built:1"); strings.Contains(out, "PULLED") || !strings.Contains(out, "shop/built:1 was pushed") {
		t.Errorf("a pushed image without the API: %s", out)
	}
	if out := pull("shop/hello:2"); !strings.Contains(out, "PULLED") {
		t.Errorf("another image without the API: %s", out)
	}
	u.on(t, node, "systemctl start kube-apiserver")
	eventually(t, time.Minute, "the API server", func() error {
		if r := u.run(t, "kubectl", "", "get", "--raw=/readyz"); r.code != 0 {
			return errors.New(r.String())
		}
		return nil
	})

	t.Log("the registry has lost its volume")
	u.on(t, node, "rm -r "+volume+"/docker")
	u.scaleRegistry(t, "1")
	u.wantNoImage(t, node, "shop/hello:1")
	u.muster(t, "images", "push", ours)
	u.wantImage(t, node, "shop/hello:1", "us")
	u.muster(t, "images", "remove", "shop/built:1")
	u.wantImage(t, node, "shop/built:1", "a stranger")
	if r := u.muster(t, "plan"); !strings.Contains(r.stdout+r.stderr, "nothing would change") {
		t.Errorf("the recorded names count as a change: %s", r)
	}

	t.Log("the registry is no mirror")
	u.edit(t, "registry: {}", "registry: {mirror: false}")
	u.muster(t, "apply", "--yes")
	u.on(t, node, "! systemctl cat muster-image-guard && test ! -e /var/lib/muster-image-guard")
	u.wantImage(t, node, "shop/hello:1", "a stranger")
}

// pushAsPipeline pushes directly to the registry's Service, with the certificate of a publisher.
func (u *user) pushAsPipeline(t *testing.T, node, archive, as string) {
	login, err := clientcmd.RESTConfigFromKubeConfig([]byte(u.muster(t, "kubeconfig", "--user", "ci", "--group", "image-publishers").stdout))
	must(t, err)
	config, err := rest.TLSConfigFor(login)
	must(t, err)
	config.ServerName = "registry.kube-system.svc"
	config.NextProtos = nil
	dial := u.tunnel(t, node, "10.96.0.11:443")
	transport := &http.Transport{TLSClientConfig: config, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	defer transport.CloseIdleConnections()
	image, err := tarball.ImageFromPath(archive, nil)
	must(t, err)
	tag, err := name.NewTag(config.ServerName + "/" + as)
	must(t, err)
	must(t, remote.Write(tag, image, remote.WithTransport(transport)))

	anonymous := transport.Clone()
	anonymous.TLSClientConfig.GetClientCertificate = nil
	anonymous.TLSClientConfig.Certificates = nil
	defer anonymous.CloseIdleConnections()
	_, err = remote.Get(tag, remote.WithTransport(anonymous))
	contains(t, fmt.Sprint(err), "needs a client certificate")
	u.muster(t, "certs", "revoke", "ci", "--yes")
	eventually(t, 2*time.Minute, "the refusal of a revoked publisher", func() error {
		if _, err := remote.Get(tag, remote.WithTransport(transport)); !strings.Contains(fmt.Sprint(err), "is revoked") {
			return fmt.Errorf("the registry has returned %q", fmt.Sprint(err))
		}
		return nil
	})
}

// scaleRegistry returns when the registry has the number of pods.
func (u *user) scaleRegistry(t *testing.T, replicas string) {
	u.kubectl(t, "-n", "kube-system", "scale", "deployment/registry", "--replicas="+replicas)
	if replicas == "0" {
		u.kubectl(t, "-n", "kube-system", "wait", "--for=delete", "pod", "-l", "k8s-app=registry", "--timeout=5m")
		return
	}
	u.kubectl(t, "-n", "kube-system", "wait", "--for=jsonpath={.status.readyReplicas}="+replicas, "deployment/registry", "--timeout=5m")
}

// wantNoImage starts a pod, which has to report that its image is not pulled from elsewhere.
func (u *user) wantNoImage(t *testing.T, node, image string) {
	t.Helper()
	pod := "refused-" + strings.ToLower(rand.Text()[:8])
	u.startPod(t, pod, node, image)
	eventually(t, time.Minute, "the reason in the events of the pod", func() error {
		if u.kubectl(t, "get", "pod", pod, "-o", "jsonpath={.status.phase}") == "Succeeded" {
			t.Errorf("%s was pulled from elsewhere, and prints %q", image, u.kubectl(t, "logs", pod))
			return nil
		}
		if text := u.kubectl(t, "describe", "pod", pod); !strings.Contains(text, image+" was pushed to the cluster's registry") {
			return errors.New(text)
		}
		return nil
	})
	u.kubectl(t, "delete", "pod", pod, "--wait=false")
}

// images pushes an image from this computer, and runs it on both nodes.
func (u *user) images(t *testing.T) {
	nodes := []string{"cp-1", "w-1"}
	const image = "registry.muster.local/shop/hello:1"
	first := helloImage(t, "hello from the first image")
	if r := u.muster(t, "images", "push", first); !strings.Contains(r.stdout, image+": pushed") {
		t.Errorf("push: %s", r)
	}
	if r := u.muster(t, "images", "push", first); !strings.Contains(r.stdout, "is there already") {
		t.Errorf("push again: %s", r)
	}
	if r := u.run(t, "muster", "", "images", "push", helloImage(t, "another")); r.code == 0 || !strings.Contains(r.stderr, "exists with another content") {
		t.Errorf("push another image with the same name: %s", r)
	}
	if r := u.muster(t, "images", "list"); !strings.Contains(r.stdout, image) {
		t.Errorf("list: %s", r)
	}
	for _, node := range nodes {
		u.wantImage(t, node, image, "the first image")
	}
	u.mirroredImages(t, nodes[1], first)
	u.refusedImage(t, nodes[0])
}

const userMirror = "registries: {mirrors: {docker.io: ['http://10.77.0.1:5000']}}\n"

// mirroredImages runs images by the names that they have in other registries, which the lab does not reach.
func (u *user) mirroredImages(t *testing.T, node, first string) {
	u.muster(t, "images", "push", first, "--name", "nginx:1.29")
	u.muster(t, "images", "push", helloImage(t, "hello from quay"), "--name", "quay.io/shop/hello:1")
	u.wantImage(t, node, "nginx:1.29", "the first image")
	u.wantImage(t, node, "quay.io/shop/hello:1", "quay")

	u.mirror(t, helloImage(t, "hello from the mirror"), "shop/hello:1", "shop/hello:2", "shop/hello:3")
	u.edit(t, "addons:", userMirror+"addons:")
	u.muster(t, "apply")
	u.wantImage(t, node, "shop/hello:1", "the first image")
	u.wantImage(t, node, "shop/hello:2", "the mirror")

	// As if the node of the registry had failed. The chain has a priority before that of NAT.
	u.on(t, node, "nft 'add table ip test; add chain ip test out { type filter hook output priority -300; }; add rule ip test out ip daddr 10.96.0.11 drop'")
	u.wantImage(t, node, "shop/hello:3", "the mirror")
	u.on(t, node, "nft delete table ip test")
	pulled := u.kubectl(t, "get", "events", "--field-selector=reason=Pulled", "-o", "jsonpath={.items[*].message}")
	_, took, _ := strings.Cut(pulled, `pulled image "shop/hello:3" in `)
	took, _, _ = strings.Cut(took, " ")
	if d, err := time.ParseDuration(took); err != nil || d > 25*time.Second { // containerd's default is 30 s for each connection
		t.Errorf("without the registry a pull takes %q: %s", took, pulled)
	}
	u.edit(t, userMirror, "")
}

// mirror serves the image of an archive by several names at the address of userMirror, until the test ends.
func (u *user) mirror(t *testing.T, archive string, names ...string) {
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	serve(t, u.listen(t, "10.77.0.1:5000"), handler)
	local := httptest.NewServer(handler) // this process is not in the lab's network
	defer local.Close()
	image, err := tarball.ImageFromPath(archive, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range names {
		tag, err := name.NewTag(local.Listener.Addr().String() + "/" + one)
		if err == nil {
			err = remote.Write(tag, image)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// wantImage runs an image, which has to print where it is from.
func (u *user) wantImage(t *testing.T, node, image, from string) {
	t.Helper()
	if got := u.runImage(t, node, image); !strings.Contains(got, "hello from "+from) {
		t.Errorf("on %s %s prints %q, want that of %s", node, image, got, from)
	}
}

// runImage runs an image on a node to its end, and returns its output.
func (u *user) runImage(t *testing.T, node, image string) string {
	pod := "hello-" + strings.ToLower(rand.Text()[:8])
	u.startPod(t, pod, node, image)
	u.kubectl(t, "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/"+pod, "--timeout=5m")
	return u.kubectl(t, "logs", pod)
}

func (u *user) startPod(t *testing.T, pod, node, image string) {
	u.kubectl(t, "run", pod, "--image="+image, "--restart=Never", "--image-pull-policy=Always", `--overrides={"spec": {"nodeName": "`+node+`"}}`)
}

// refusedImage allows only images that were pushed, without a restart of containerd. For others, the pod's events have the reason.
func (u *user) refusedImage(t *testing.T, node string) {
	started := u.on(t, node, "systemctl show -P ActiveEnterTimestampMonotonic containerd")
	u.edit(t, "addons:", "registries: {only: [registry.muster.local]}\naddons:")
	u.muster(t, "apply")
	if now := u.on(t, node, "systemctl show -P ActiveEnterTimestampMonotonic containerd"); now != started {
		t.Error("containerd was restarted")
	}
	u.wantImage(t, node, "quay.io/shop/hello:1", "quay")
	u.startPod(t, "refused", node, "quay.io/a/b:1")
	eventually(t, time.Minute, "the reason in the events of the pod", func() error {
		if text := u.kubectl(t, "describe", "pod", "refused"); !strings.Contains(text, "registries.only does not have this registry") {
			return errors.New(text)
		}
		return nil
	})
}

// helloImage returns an archive, as `docker save` writes it, of an image that prints a text.
func helloImage(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	source, program, archive := filepath.Join(dir, "main.go"), filepath.Join(dir, "hello"), filepath.Join(dir, "hello.tar")
	if err := os.WriteFile(source, []byte("package main\n\nfunc main() { println(`"+text+"`) }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	layer, err := layerWith(program)
	if err != nil {
		t.Fatal(err)
	}
	config := &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{Entrypoint: []string{"/hello"}}}
	image, err := mutate.ConfigFile(empty.Image, config)
	if err != nil {
		t.Fatal(err)
	}
	if image, err = mutate.AppendLayers(image, layer); err != nil {
		t.Fatal(err)
	}
	tag, err := name.NewTag("shop/hello:1")
	if err != nil {
		t.Fatal(err)
	}
	if err := tarball.WriteToFile(archive, tag, image); err != nil {
		t.Fatal(err)
	}
	return archive
}

// layerWith returns a layer with a program in the root directory.
func layerWith(program string) (v1.Layer, error) {
	var out bytes.Buffer
	text, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	w := tar.NewWriter(&out)
	err = w.WriteHeader(&tar.Header{Name: filepath.Base(program), Mode: 0o755, Size: int64(len(text))})
	if err == nil {
		_, err = w.Write(text)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(out.Bytes())), nil })
}
