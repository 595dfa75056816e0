// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"testing"
)

func TestArchive(t *testing.T) {
	var out bytes.Buffer
	a := archive{tar.NewWriter(&out)}
	err := errors.Join(a.text("/etc/x/y.conf", []byte("text")), a.Close())
	if err != nil {
		t.Fatal(err)
	}
	r := tar.NewReader(&out)
	first, err := r.Next()
	if err != nil || first.Name != "etc/x/y.conf" || first.Mode != 0o644 {
		t.Fatalf("%+v, %v", first, err)
	}
	if data, err := io.ReadAll(r); err != nil || string(data) != "text" {
		t.Errorf("%q, %v", data, err)
	}
}
