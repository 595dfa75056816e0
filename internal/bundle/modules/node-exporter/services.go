// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// daemons are muster's services that always run on hosts that have their unit, and serve no metrics to
// Prometheus. containerd is not among them: its shims stay in its control group when it ends, and then
// the node is not ready.
func daemons() []string {
	return []string{
		"flanneld", "kube-controller-manager", "kube-scheduler",
		"muster-addresses", "muster-approver", "muster-balancer", "muster-events", "muster-image-guard", "muster-pools", "muster-reconciler", "muster-shim", "muster-signer", "muster-vip",
		"muster-volume-controller", "muster-volumes",
	}
}

// services collects the state of muster's services on a host. It is the directory with the host's
// file system. A service that is not installed has no metrics.
type services string

// Describe sends nothing, as the metrics depend on the host.
func (services) Describe(chan<- *prometheus.Desc) {}

// metrics sends metrics whose names begin with muster_.
type metrics chan<- prometheus.Metric

func (m metrics) gauge(name, help string, value float64, labels prometheus.Labels) {
	m <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
}

// Collect reads the state of all services.
func (s services) Collect(to chan<- prometheus.Metric) {
	errs := errors.Join(s.daemons(to), s.reconciler(to), s.renewal(to), s.pools(to), s.certificates(to))
	if errs != nil {
		slog.Error("the state of some services cannot be read", "error", errs)
	}
	metrics(to).gauge("muster_services_readable", "1 if the state of all services could be read.", number(errs == nil), nil)
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// daemons finds out by the control group of a service whether it has a process. systemd deletes the
// group of a service that has ended.
func (s services) daemons(to metrics) error {
	var errs []error
	for _, name := range daemons() {
		units := "etc/systemd/system"
		if name == "muster-shim" { // with `shim: runc` it is disabled, and its file stays
			units += "/multi-user.target.wants"
		}
		if _, err := os.Lstat(s.path(units, name+".service")); err != nil {
			continue
		}
		events, err := os.ReadFile(s.path("sys/fs/cgroup/system.slice", name+".service/cgroup.events"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
			continue
		}
		to.gauge("muster_service_running", "1 if a service of this host runs.", number(bytes.Contains(events, []byte("populated 1"))), prometheus.Labels{"service": name})
	}
	return errors.Join(errs...)
}

// reconciler reads the report of muster-reconciler.
func (s services) reconciler(to metrics) error {
	var report struct {
		Checked   time.Time
		Repairs   map[string]float64
		StrayPods float64
		Errors    map[string]string
	}
	if found, err := s.read("run/muster/reconciler.json", &report); !found {
		return err
	}
	to.gauge("muster_reconciler_checked_timestamp_seconds", "Time at which muster-reconciler last compared the pod network.", seconds(report.Checked), nil)
	to.gauge("muster_reconciler_errors", "Parts of the pod network that muster-reconciler could not compare or repair.", float64(len(report.Errors)), nil)
	to.gauge("muster_reconciler_stray_pods", "Pods with an address outside the subnet of the node.", report.StrayPods, nil)
	for part, n := range report.Repairs {
		to.gauge("muster_reconciler_repairs", "Repairs since muster-reconciler started.", n, prometheus.Labels{"part": part})
	}
	return nil
}

// renewal reads what came of the last run of muster-renew.
func (s services) renewal(to metrics) error {
	var run struct {
		Time   time.Time
		Errors []string
	}
	if found, err := s.read("run/muster/renewal.json", &run); !found {
		return err
	}
	to.gauge("muster_renewal_timestamp_seconds", "Time at which muster-renew last checked the certificates of this host.", seconds(run.Time), nil)
	to.gauge("muster_renewal_errors", "Errors of that run.", float64(len(run.Errors)), nil)
	return nil
}

// pools reads the report of muster-pools.
func (s services) pools(to metrics) error {
	var report struct {
		Pools map[string]struct{ Size, Ready, Problems float64 }
	}
	if found, err := s.read("run/muster/pools.json", &report); !found {
		return err
	}
	for name, p := range report.Pools {
		pool := prometheus.Labels{"pool": name}
		to.gauge("muster_pool_size", "Members that a worker pool should have.", p.Size, pool)
		to.gauge("muster_pool_ready_members", "Members of a worker pool that are ready.", p.Ready, pool)
		to.gauge("muster_pool_problems", "Problems of a worker pool that muster status reports.", p.Problems, pool)
	}
	return nil
}

// read decodes a JSON file, and reports whether there is one.
func (s services) read(name string, into any) (bool, error) {
	data, err := os.ReadFile(s.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return false, fmt.Errorf("read %s: %w", name, err)
	}
	return true, nil
}

// certificates reads the first certificate of each file. kubelets export the expiry of their own.
func (s services) certificates(to metrics) error {
	var errs []error
	for _, pattern := range []string{"etc/kubernetes/pki/*.crt", "etc/kubernetes/pki/etcd/*.crt"} {
		files, err := filepath.Glob(s.path(pattern))
		errs = append(errs, err)
		for _, file := range files {
			cert, err := certificate(file)
			if err != nil {
				errs = append(errs, fmt.Errorf("read %s: %w", file, err))
				continue
			}
			path, err := filepath.Rel(string(s), file)
			errs = append(errs, err)
			labels := prometheus.Labels{"path": "/" + path, "ca": strconv.FormatBool(cert.IsCA)}
			to.gauge("muster_certificate_not_before_timestamp_seconds", "Begin of the validity of a certificate.", seconds(cert.NotBefore), labels)
			to.gauge("muster_certificate_not_after_timestamp_seconds", "End of the validity of a certificate.", seconds(cert.NotAfter), labels)
		}
	}
	return errors.Join(errs...)
}

// backups returns the metrics that muster-backup and muster-volume-controller have written; none on hosts without backups.
func (s services) backups() ([]*dto.MetricFamily, error) {
	var text []byte
	for _, name := range []string{"metrics.prom", "volumes.prom"} {
		part, err := os.ReadFile(s.path("run/muster-backup/" + name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		text = append(text, part...)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("read the metrics of muster-backup: %w", err)
	}
	return slices.Collect(maps.Values(families)), nil
}

func certificate(file string) (*x509.Certificate, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(data)
	if block == nil {
		return nil, errors.New("no certificate")
	}
	return x509.ParseCertificate(block.Bytes)
}

func seconds(t time.Time) float64 { return float64(t.Unix()) }

func (s services) path(parts ...string) string {
	return filepath.Join(append([]string{string(s)}, parts...)...)
}
