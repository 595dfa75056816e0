// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/inspect"
)

// What `muster certs status` shows follows from the certificates of all hosts: one letter for
// each, f for a former CA and n for a new one.
func TestRotationOf(t *testing.T) {
	const server, leaf = "/etc/kubernetes/pki/apiserver.crt", "/etc/kubernetes/pki/proxier.crt"
	created := map[rune]time.Time{'f': time.Unix(1, 0), 'n': time.Unix(2, 0)}
	host := func(name, trusts, signed, presents string) inspect.HostCertificates {
		h := inspect.HostCertificates{Host: name}
		for _, ca := range trusts {
			h.Certificates = append(h.Certificates, renewal.Certificate{CA: "kubernetes", Key: string(ca), From: created[ca]})
		}
		for path, by := range map[string]string{leaf: signed, server: presents} {
			if by != "" {
				h.Certificates = append(h.Certificates, renewal.Certificate{Path: path, CA: "kubernetes", Issuer: by})
			}
		}
		return h
	}
	for _, test := range []struct {
		one, two inspect.HostCertificates
		want     string
	}{
		{host("cp-1", "f", "f", "f"), host("w-1", "f", "f", ""), "<nil>"},
		{host("cp-1", "fn", "f", "f"), host("w-1", "f", "f", ""), "Step 1 of 4, trust, is not complete on w-1"},
		{host("cp-1", "fn", "f", "f"), host("w-1", "fn", "f", ""), "Step 1 of 4, trust, is complete"},
		{host("cp-1", "fn", "n", "f"), host("w-1", "fn", "f", ""), "Step 2 of 4, reissue, is not complete on w-1"},
		{host("cp-1", "fn", "n", "f"), host("w-1", "fn", "n", ""), "Step 2 of 4, reissue, is complete"},
		{host("cp-1", "fn", "n", "n"), host("cp-2", "fn", "n", "f"), "Step 3 of 4, switch, is not complete on cp-2"},
		{host("cp-1", "fn", "n", "n"), host("w-1", "fn", "n", ""), "Step 3 of 4, switch, is complete: run `muster certs rotate-ca --until drop`"},
		{host("cp-1", "n", "n", "n"), host("w-1", "fn", "n", ""), "Step 4 of 4, drop, is not complete on w-1"},
		{host("cp-1", "n", "n", "n"), host("w-1", "n", "n", ""), "<nil>"},
		{host("cp-1", "fn", "f", "f"), inspect.HostCertificates{Host: "w-1", Problem: "no answer"}, "Step 1 of 4, trust, is complete"},
	} {
		if got := fmt.Sprint(cluster.RotationOf([]inspect.HostCertificates{test.one, test.two})); !strings.Contains(got, test.want) {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
