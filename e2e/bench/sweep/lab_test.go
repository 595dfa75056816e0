// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/internal/lab"
)

// site is the operator of a control plane and a worker in the lab. Its cluster grows from one size of an input to the next.
type site struct {
	operator
	*labcluster.Cluster
}

var machines = []string{"cp-1", "w-1"}

func BenchmarkLab(b *testing.B) {
	for _, input := range []struct {
		name     string
		smallest int
		calls    func(s site, size int)
	}{
		{"objects", 100, manyObjects},
		{"charts", 1, manyCharts},
		{"volumes", 1, manyVolumes},
		{"megabytes-in-etcd", 3, largeEtcd},
	} {
		b.Run(input.name, func(b *testing.B) {
			spec := lab.Spec{Name: "sweep", Machines: lab.Standard(1, 1, 0, 4096)}
			c, err := labcluster.Up(b.Context(), spec, io.Discard)
			defer func() { must(b, c.Down(b.Context())) }()
			must(b, err)
			_, err = c.Muster(b.Context(), "bundle", "build", "--only", "helm,restic")
			must(b, err)
			dir := filepath.Dir(c.Kubeconfig())
			s := site{operator{B: b, muster: filepath.Join(dir, "muster"), dir: dir, cluster: spec.Name, env: c.Env()}, c}
			s.writes = s.countWrites
			s.prepare("init")
			sweep(b, input.smallest, func(t *table, size int) {
				s.table = t
				input.calls(s, size)
			})
		})
	}
}

// countWrites counts what the machines write to their disks, for whatever reason.
func (s site) countWrites() func() int64 {
	written := func() (sum int64) {
		for _, m := range machines {
			out, err := s.Lab.Run(s.Context(), m, "sync; awk '$1 == \"pgpgout\" { print $2 }' /proc/vmstat")
			must(s.B, err)
			kibibytes, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
			must(s.B, err)
			sum += kibibytes << 10
		}
		return sum
	}
	before := written()
	return func() int64 { return written() - before }
}

func manyObjects(s site, count int) {
	var text strings.Builder
	for i := range count {
		object := []string{"ConfigMap, data: {rule: allow}", "Secret, stringData: {token: abc}", "ServiceAccount"}[i%3]
		fmt.Fprintf(&text, "---\n{apiVersion: v1, metadata: {name: tenant-%d-of-%d}, kind: %s}\n", i, count, object)
	}
	s.write("tenants.yaml", text.String())
	must(s.B, s.Configure("manifests: [tenants.yaml]", ""))
	s.run("plan", "apply # that creates them", "apply # with nothing to do", "status", "drift")
	must(s.B, s.Configure("", ""))
	s.run("apply --yes # that deletes them")
}

func manyCharts(s site, count int) {
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressor)
	must(s.B, archive.AddFS(fstest.MapFS{
		"part/Chart.yaml":              {Data: []byte("{apiVersion: v2, name: part, version: 1.0.0}")},
		"part/templates/settings.yaml": {Data: []byte("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}\n")},
	}))
	must(s.B, errors.Join(archive.Close(), compressor.Close()))
	s.write("part.tgz", packed.String())
	charts := "charts:"
	for i := range count {
		charts += fmt.Sprintf("\n- {name: part-%d, namespace: default, archive: part.tgz}", i)
	}
	must(s.B, s.Configure(charts, ""))
	s.run("plan", "apply # that installs them", "apply # with nothing to do", "status", "drift")
	must(s.B, s.Configure("", ""))
	s.run("apply --yes # that uninstalls them")
}

const volume = `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: data-%d}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /srv/data/%[1]d}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-1]}]}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-%[1]d}
spec: {volumeName: data-%[1]d, storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

func manyVolumes(s site, count int) {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, volume, i)
	}
	s.write("volumes.yaml", text.String())
	_, err := s.Lab.Run(s.Context(), "w-1", fmt.Sprintf("for i in $(seq 0 %d); do mkdir -p /srv/data/$i; head -c 100k /dev/urandom >/srv/data/$i/rows; done", count-1))
	must(s.B, err)
	must(s.B, s.Configure("manifests: [volumes.yaml]", ""))
	s.prepare("apply")
	s.prepare("apply") // which finds the volumes, and installs their services
	s.run("backup create", "backup create # without changes", "backup list", "volumes list", "status", "apply")
	s.measure("`volumes restore`", s.command(s.muster, "volumes", "restore", "--yes", fmt.Sprint("default/data-", count-1)), []int{0})
	s.run("backup download --volumes --to saved")
	s.pages("backups")
}

func largeEtcd(s site, megabytes int) {
	api, err := s.Client()
	must(s.B, err)
	for i := range 10 * megabytes {
		data := make([]byte, 90_000) // with those of the smaller sizes, a megabyte has ten
		_, _ = rand.Read(data)       // it never fails
		object := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("blob-%d-of-%d", i, megabytes)}, Data: map[string][]byte{"blob": data}}
		_, err := api.CoreV1().Secrets("default").Create(s.Context(), object, metav1.CreateOptions{})
		must(s.B, err)
	}
	s.run("apply", "status", "etcd members", "etcd defrag --force", "secrets status", "secrets rotate", "backup create", "backup download --to saved")
	s.run("certs status", "kubeconfig --print", "test connectivity", "diagnose service kube-system/kube-dns", "support --to "+rand.Text())
	s.pages("etcd", "backups", "journal?host=cp-1&unit=etcd.service", "service?namespace=kube-system&name=kube-dns")
	files, err := filepath.Glob(filepath.Join(s.operator.dir, "saved", "*.backup"))
	must(s.B, err)
	s.measure("`restore --yes`", s.command(s.muster, "restore", "--yes", files[len(files)-1]), []int{0})
}
