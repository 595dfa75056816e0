// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"bytes"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Report has the certificates of a host. `muster-node certificates` prints it.
type Report struct {
	Certificates []Certificate `json:"certificates"`
	// Last is the last run of a Renewer; nil if there was none since the host started.
	Last *Run `json:"lastRenewal,omitempty"`
}

// Run is what came of a run of a Renewer.
type Run struct {
	Time   time.Time `json:"time"`
	Errors []string  `json:"errors,omitempty"`
}

// Certificate is a certificate on a host.
type Certificate struct {
	Path   string    `json:"path"`
	CA     string    `json:"ca"`    // which has signed it: a pki.CA, or a name that muster does not know
	Names  []string  `json:"names"` // common name, DNS names and addresses, each once
	From   time.Time `json:"from"`
	Until  time.Time `json:"until"`
	Keeper Keeper    `json:"renewedBy"`
	// Key identifies the key of a CA, and Issuer that of the CA that has signed another
	// certificate. While a CA is replaced, there are two of one name.
	Key    string `json:"key,omitempty"`
	Issuer string `json:"issuer,omitempty"`
}

// Keeper is the program that renews a certificate.
type Keeper string

// The keepers. CAs are not renewed.
const (
	None    Keeper = "none"
	Muster  Keeper = "muster"
	Kubelet Keeper = "kubelet"
)

// Late reports whether a certificate should have been renewed by now, or has to be
// replaced by an administrator soon. muster renews a certificate when a third of its life
// is left, kubelets when 10 to 30 % are (k8s.io/client-go/util/certificate,
// jitteryDuration), and a CA has to be valid for as long as what it signs.
func (c Certificate) Late(now time.Time) bool {
	left, life := c.Until.Sub(now), c.Until.Sub(c.From)
	switch c.Keeper {
	case Muster:
		return pki.Overdue(c.From, c.Until, now)
	case Kubelet:
		return left < life/20
	default:
		return left < pki.LeafValidity
	}
}

// files are the patterns of files with certificates.
func files() []string {
	return []string{templates.PKIDir + "/*.crt", templates.PKIDir + "/etcd/*.crt", step.KubeletClientCert, step.KubeletServingCert}
}

// Read returns the certificates of a host. What cannot be read is in the error.
func Read(h *host.Host) (Report, error) {
	r := Report{Certificates: []Certificate{}}
	var errs []error
	for _, pattern := range files() {
		names, err := filepath.Glob(h.Path(pattern))
		errs = append(errs, err)
		for _, name := range names {
			certificates, err := read(name)
			errs = append(errs, err)
			for _, c := range certificates {
				if below, err := filepath.Rel(h.Root, name); err == nil {
					c.Path = "/" + below
				}
				r.Certificates = append(r.Certificates, c)
			}
		}
	}
	last, err := readRun(h)
	r.Last = last
	return r, errors.Join(append(errs, err)...)
}

// read returns the first certificate of a file, and all further CAs in it. Those that another
// CA has signed are no CAs of their own, see pki.CA.Bridge.
func read(file string) ([]Certificate, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var all []Certificate
	for {
		var block *pem.Block
		if block, data = pem.Decode(data); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return all, fmt.Errorf("%s: %w", file, err)
		}
		if len(all) == 0 || cert.IsCA && selfSigned(cert) {
			all = append(all, describe(file, cert))
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no certificate", file)
	}
	return all, nil
}

func selfSigned(cert *x509.Certificate) bool {
	return len(cert.AuthorityKeyId) == 0 || bytes.Equal(cert.AuthorityKeyId, cert.SubjectKeyId)
}

func describe(file string, cert *x509.Certificate) Certificate {
	c := Certificate{Path: file, CA: issuer(cert), From: cert.NotBefore, Until: cert.NotAfter, Keeper: Muster}
	switch {
	case cert.IsCA:
		c.Keeper, c.Key = None, hex.EncodeToString(cert.SubjectKeyId)
	case strings.HasSuffix(file, step.KubeletClientCert), strings.HasSuffix(file, step.KubeletServingCert):
		c.Keeper = Kubelet
	}
	if !cert.IsCA {
		c.Issuer = hex.EncodeToString(cert.AuthorityKeyId)
	}
	names := append([]string{cert.Subject.CommonName}, cert.DNSNames...)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		if !slices.Contains(c.Names, name) {
			c.Names = append(c.Names, name)
		}
	}
	return c
}

func issuer(cert *x509.Certificate) string {
	name := cert.Issuer.CommonName
	for _, ca := range pki.CAs() {
		if ca.CommonName() == name {
			return string(ca)
		}
	}
	return name
}

func readRun(h *host.Host) (*Run, error) {
	data, err := os.ReadFile(h.Path(templates.RenewalStatusPath))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var run Run
	if err := json.Unmarshal(data, &run); err != nil {
		return nil, fmt.Errorf("%s: %w", templates.RenewalStatusPath, err)
	}
	return &run, nil
}

// Save writes what came of a run, for Read.
func Save(h *host.Host, err error) error {
	run := Run{Time: h.Now().UTC()}
	if err != nil {
		run.Errors = strings.Split(err.Error(), "\n")
	}
	data, err := json.Marshal(run)
	if err != nil {
		return err
	}
	return h.WriteFile(templates.RenewalStatusPath, 0o644, "", bytes.NewReader(append(data, '\n')))
}
