// SPDX-License-Identifier: Apache-2.0

package main_test

import (
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/config"
	"go.yaml.in/yaml/v2"

	_ "github.com/prometheus/prometheus/discovery/kubernetes" // as in the image
)

// rules are those of the add-on monitoring.
const rules = "../../../../addons/rules/monitoring.yaml"

// alerts has, for each alert, what causes it and what does not.
// workAlerts are about what `muster status` tests by doing a user's work.
func workAlerts() []alert {
	const rejected, wanted, seen = "apiserver_admission_webhook_rejection_count", "kube_deployment_metadata_generation ", "kube_deployment_status_observed_generation "
	return []alert{
		{
			name: "EtcdAlarm", runbook: "maintenance-guide a-full-database", fires: []string{`etcd_debugging_server_alarms{alarm_type="NOSPACE"} 1x60`}, silent: []string{`etcd_debugging_server_alarms{alarm_type="NOSPACE"} 0x60`},
			labels: "severity=critical alarm_type=NOSPACE", summary: "etcd has the alarm NOSPACE: the cluster cannot be changed.", next: "muster status",
		},
		{
			name: "WebhookDown", runbook: "troubleshooting-stuck webhook-unavailable", fires: []string{rejected + `{name="policy",error_type="calling_webhook_error"} 0+1x60`}, silent: []string{rejected + `{name="policy",error_type="no_error"} 0+1x60`},
			labels: "severity=critical name=policy", summary: "Requests are refused, as the webhook policy does not answer.", next: "muster diagnose stuck",
		},
		{
			name: "ControllersIdle", runbook: "troubleshooting program-idle", fires: []string{wanted + "2x60", seen + "1x60"}, silent: []string{wanted + "2+1x60", seen + "1+1x60"},
			labels: "severity=critical", summary: "kube-controller-manager does not act on changed Deployments.", next: "muster status",
		},
		{
			name: "SchedulerIdle", runbook: "troubleshooting program-idle", fires: []string{`kube_pod_info{uid="1"} 1x60`},
			silent: []string{`kube_pod_info{uid="1"} 1x60`, `kube_pod_status_unschedulable{uid="1"} 1x60`, `kube_pod_info{uid="2",node="w-1"} 1x60`},
			labels: "severity=critical", summary: "No scheduler acts on new pods.", next: "muster status",
		},
		{
			name: "StrayPods", runbook: "troubleshooting pods-stray", fires: []string{`muster_reconciler_stray_pods{instance="w-1"} 1x60`}, silent: []string{`muster_reconciler_stray_pods{instance="w-1"} 0x60`},
			labels: "severity=critical instance=w-1", summary: "Pods of w-1 have addresses outside its subnet, and cannot be reached.", next: "muster apply w-1",
		},
	}
}

func alerts() []alert {
	return []alert{
		{name: "Watchdog", runbook: "monitoring the-watchdog-is-silent", labels: "severity=none", summary: "Monitoring works.", next: "muster status"},
		{
			name: "TargetDown", runbook: "monitoring a-target-serves-no-metrics", fires: []string{`up{job="node",instance="w-1"} 0x60`}, silent: []string{`up{job="node",instance="w-1"} 1x60`, `up{job="etcd",instance="cp-1"} 0x60`, `up{job="containers",instance="w-1"} 0x60`},
			labels: "severity=warning job=node instance=w-1", summary: "node on w-1 serves no metrics.", next: "muster status",
		},
		{
			name: "NotificationsFail", runbook: "monitoring alerts-are-not-delivered", fires: []string{`alertmanager_notifications_failed_total{integration="email"} 0+1x60`}, silent: []string{`alertmanager_notifications_failed_total{integration="email"} 7x60`},
			labels: "severity=warning integration=email", summary: "Alerts cannot be sent by email.", next: "kubectl -n kube-system logs deployment/monitoring -c alertmanager",
		},
		{
			name: "EtcdMemberDown", runbook: "emergencies quorum", fires: []string{`up{job="etcd",instance="cp-1"} 0x60`}, silent: []string{`up{job="etcd",instance="cp-1"} 1x60`},
			labels: "severity=critical job=etcd instance=cp-1", summary: "The etcd member on cp-1 does not answer.", next: "muster etcd members",
		},
		{
			name: "EtcdNoLeader", runbook: "emergencies quorum", fires: []string{`etcd_server_has_leader{instance="cp-1"} 0x60`}, silent: []string{`etcd_server_has_leader{instance="cp-1"} 1x60`},
			labels: "severity=critical instance=cp-1", summary: "The etcd member on cp-1 has no leader: the cluster cannot be changed.", next: "muster etcd members",
		},
		{
			name: "EtcdSlowDisk", runbook: "monitoring the-etcd-disk-is-slow", fires: fsync("0.256", "0.512"), silent: fsync("0.004", "0.008"),
			labels: "severity=warning instance=cp-1", summary: "The disk of etcd on cp-1 needs 509.4ms for a write.", next: "muster status cp-1",
		},
		{
			name: "EtcdDatabaseLarge", runbook: "maintenance-guide a-full-database", fires: []string{`etcd_mvcc_db_total_size_in_bytes{instance="cp-1"} 80x60`, `etcd_server_quota_backend_bytes{instance="cp-1"} 100x60`},
			silent: []string{`etcd_mvcc_db_total_size_in_bytes{instance="cp-1"} 70x60`, `etcd_server_quota_backend_bytes{instance="cp-1"} 100x60`},
			labels: "severity=critical instance=cp-1", summary: "The database of etcd on cp-1 has 80% of its maximum size. At 100 % the cluster cannot be changed.", next: "muster etcd defrag",
		},
		{
			name: "APIServerDown", runbook: "emergencies kubectl", fires: []string{`up{job="apiserver",instance="cp-1"} 0x60`}, silent: []string{`up{job="apiserver",instance="cp-1"} 1x60`},
			labels: "severity=critical job=apiserver instance=cp-1", summary: "The API server cp-1 does not answer.", next: "muster status",
		},
		{
			name: "APIServerDown", runbook: "emergencies kubectl", fires: []string{`up{job="prometheus"} 1x60`},
			labels: "severity=critical job=apiserver", summary: "The API server does not answer.", next: "muster status",
		},
		{
			name: "APIServerErrors", runbook: "emergencies kubectl", fires: []string{`apiserver_request_total{instance="cp-1",code="500"} 0+10x60`, `apiserver_request_total{instance="cp-1",code="200"} 0+90x60`},
			silent: []string{`apiserver_request_total{instance="cp-1",code="500"} 0+1x60`, `apiserver_request_total{instance="cp-1",code="200"} 0+90x60`},
			labels: "severity=warning instance=cp-1", summary: "The API server cp-1 refuses 10% of all requests with an error of its own.", next: "muster status",
		},
		{
			name: "NodeNotReady", runbook: "emergencies notready", fires: []string{`kube_node_status_condition{node="w-1",condition="Ready",status="true"} 0x60`},
			silent: []string{`kube_node_status_condition{node="w-1",condition="Ready",status="true"} 1x60`, `kube_node_status_condition{node="w-1",condition="Ready",status="false"} 0x60`},
			labels: "severity=critical node=w-1 condition=Ready status=true", summary: "The node w-1 is not ready.", next: "muster status w-1",
		},
		{
			name: "KubeletDown", runbook: "emergencies notready", fires: []string{`up{job="kubelet",instance="w-1"} 0x60`}, silent: []string{`up{job="kubelet",instance="w-1"} 1x60`},
			labels: "severity=critical job=kubelet instance=w-1", summary: "The kubelet of w-1 does not answer.", next: "muster status w-1",
		},
		{
			name: "ServiceDown", runbook: "emergencies notready", fires: []string{`muster_service_running{instance="w-1",service="muster-shim"} 0x60`}, silent: []string{`muster_service_running{instance="w-1",service="muster-shim"} 1x60`},
			labels: "severity=critical instance=w-1 service=muster-shim", summary: "muster-shim does not run on w-1.", next: "muster status w-1",
		},
		{
			name: "ProxierDown", runbook: "monitoring the-service-proxy-fails", fires: []string{`up{job="proxier",instance="w-1"} 0x60`}, silent: []string{`up{job="proxier",instance="w-1"} 1x60`},
			labels: "severity=critical job=proxier instance=w-1", summary: "The service proxy of w-1 does not answer: Services may not follow changes there.", next: "muster status w-1",
		},
		{
			name: "ProxierErrors", runbook: "monitoring the-service-proxy-fails", fires: []string{`muster_proxier_errors_total{instance="w-1",kind="ENOMEM"} 0+1x60`}, silent: []string{`muster_proxier_errors_total{instance="w-1",kind="ENOMEM"} 3x60`},
			labels: "severity=warning instance=w-1", summary: "The kernel of w-1 refuses changes of muster-proxier.", next: "muster status w-1",
		},
		{
			name: "ReconcilerErrors", runbook: "monitoring the-pod-network-is-not-repaired", fires: []string{`muster_reconciler_errors{instance="w-1"} 1x60`, `muster_reconciler_checked_timestamp_seconds{instance="w-1"} 0+60x60`},
			silent: []string{`muster_reconciler_errors{instance="w-1"} 0x60`, `muster_reconciler_checked_timestamp_seconds{instance="w-1"} 0+60x60`},
			labels: "severity=warning instance=w-1", summary: "muster-reconciler cannot repair the pod network of w-1.", next: "muster status w-1",
		},
		{
			name: "ReconcilerErrors", runbook: "monitoring the-pod-network-is-not-repaired", fires: []string{`muster_reconciler_errors{instance="w-1"} 0x60`, `muster_reconciler_checked_timestamp_seconds{instance="w-1"} 60x60`},
			labels: "severity=warning instance=w-1", summary: "muster-reconciler cannot repair the pod network of w-1.", next: "muster status w-1",
		},
		{
			name: "DiskFull", runbook: "emergencies disk", fires: disk(10, 100), silent: disk(20, 100),
			labels: "severity=warning instance=w-1 mountpoint=/", summary: "Of / on w-1, 10% are free. Below 10 % the kubelet ends pods.", next: "muster status w-1",
		},
		{
			name: "DiskFull", runbook: "emergencies disk", fires: disk(80, 1),
			labels: "severity=warning instance=w-1 mountpoint=/", summary: "Of / on w-1, 1% are free. Below 10 % the kubelet ends pods.", next: "muster status w-1",
		},
		{
			name: "VolumeFull", runbook: "monitoring a-volume-is-full", fires: volume(5), silent: volume(15),
			labels: "severity=warning namespace=shop persistentvolumeclaim=orders", summary: "Of the volume shop/orders, 5% are free.", next: "kubectl -n shop describe pvc orders",
		},
		{
			name: "MemoryFull", runbook: "monitoring a-node-is-out-of-memory", fires: []string{`node_memory_MemAvailable_bytes{instance="w-1"} 4x60`, `node_memory_MemTotal_bytes{instance="w-1"} 100x60`},
			silent: []string{`node_memory_MemAvailable_bytes{instance="w-1"} 6x60`, `node_memory_MemTotal_bytes{instance="w-1"} 100x60`},
			labels: "severity=warning instance=w-1", summary: "Of the memory of w-1, 4% are available.", next: "kubectl describe node w-1",
		},
		{
			name: "CertificateExpires", runbook: "certificates a-host-does-not-renew-its-certificates", fires: certificate("false", "3000"), silent: certificate("false", "10000"),
			labels: "severity=critical instance=w-1 ca=false path=/x.crt", summary: "/x.crt on w-1 was not renewed.", next: "muster certs status w-1",
		},
		{
			name: "KubeletCertificateExpires", runbook: "troubleshooting certificates-end", at: "15h", fires: []string{`kubelet_server_expiration_renew_errors{instance="w-1"} 0+1x900`}, silent: []string{`kubelet_server_expiration_renew_errors{instance="w-1"} 2x900`},
			labels: "severity=critical instance=w-1", summary: "The kubelet of w-1 cannot renew its certificate.", next: "muster certs status w-1",
		},
		{
			name: "CAExpires", runbook: "rotate-ca", fires: certificate("true", "30000000"), silent: certificate("true", "40000000"),
			labels: "severity=warning instance=w-1 ca=true path=/x.crt", summary: "The CA /x.crt on w-1 expires within a year.", next: "muster certs rotate-ca",
		},
		{
			name: "RenewalFails", runbook: "certificates a-host-does-not-renew-its-certificates", at: "30h", fires: []string{`muster_renewal_errors{instance="w-1"} 2x1800`}, silent: []string{`muster_renewal_errors{instance="w-1"} 0x1800`},
			labels: "severity=warning instance=w-1", summary: "muster-renew cannot renew certificates of w-1.", next: "muster certs status w-1",
		},
		{
			name: "BackupFails", runbook: "backup-and-restore a-backup-fails", fires: []string{`muster_backup_last_run_restorable{instance="cp-1"} 0x60`}, silent: []string{`muster_backup_last_run_restorable{instance="cp-1"} 1x60`},
			labels: "severity=critical instance=cp-1", summary: "The latest backup of cp-1 cannot be restored, or was not created.", next: "muster backup list",
		},
		{
			name: "BackupOld", runbook: "backup-and-restore a-backup-fails", at: "10h", fires: []string{`muster_backup_timestamp_seconds{instance="cp-1"} 0x600`, `muster_backup_interval_seconds 14400x600`},
			silent: []string{`muster_backup_timestamp_seconds{instance="cp-1"} 0x600`, `muster_backup_timestamp_seconds{instance="cp-2"} 18000x600`, `muster_backup_interval_seconds 14400x600`},
			labels: "severity=critical", summary: "The newest backup that can be restored is 10h 0m 0s old.", next: "muster backup create",
		},
		{
			name: "BackupMissing", runbook: "backup-and-restore a-backup-fails", at: "2h", silent: []string{`muster_backup_timestamp_seconds{instance="cp-1"} 0x120`},
			labels: "severity=critical", summary: "No control plane has a backup that can be restored.", next: "muster backup create",
		},
		{
			name: "BackupNotCopied", runbook: "backup-and-restore a-backup-fails", fires: []string{`muster_backup_copied{instance="cp-1",target="copy-1"} 0x60`}, silent: []string{`muster_backup_copied{instance="cp-1",target="copy-1"} 1x60`},
			labels: "severity=warning instance=cp-1 target=copy-1", summary: "copy-1 lacks backups of cp-1.", next: "muster status",
		},
		{
			name: "PodFails", runbook: "monitoring a-pod-does-not-start", fires: []string{`kube_pod_container_status_waiting_reason{namespace="shop",pod="web",reason="CrashLoopBackOff"} 1x60`},
			silent: []string{`kube_pod_container_status_waiting_reason{namespace="shop",pod="web",reason="ContainerCreating"} 1x60`},
			labels: "severity=warning namespace=shop pod=web", summary: "The pod shop/web does not start.", next: "kubectl -n shop describe pod web",
		},
		{
			name: "CertManagerNotReady", runbook: "monitoring cert-manager-does-not-issue-a-certificate", fires: []string{`certmanager_certificate_ready_status{namespace="shop",name="web",condition="True"} 0x60`},
			silent: []string{`certmanager_certificate_ready_status{namespace="shop",name="web",condition="True"} 1x60`, `certmanager_certificate_ready_status{namespace="shop",name="web",condition="False"} 0x60`},
			labels: "severity=warning namespace=shop name=web", summary: "The Certificate shop/web was not issued, or has expired.", next: "kubectl -n shop describe certificate web",
		},
		{
			name: "CertManagerNotRenewed", runbook: "monitoring cert-manager-does-not-issue-a-certificate", fires: renewal("60"), silent: renewal("4000"),
			labels: "severity=critical namespace=shop name=web", summary: "The Certificate shop/web was not renewed, and expires in 1h 0m 0s.", next: "kubectl -n shop describe certificate web",
		},
		{
			name: "PodPending", runbook: "monitoring a-pod-does-not-start", fires: []string{`kube_pod_status_phase{namespace="shop",pod="web",phase="Pending"} 1x60`}, silent: []string{`kube_pod_status_phase{namespace="shop",pod="web",phase="Pending"} 0x60`},
			labels: "severity=warning namespace=shop pod=web", summary: "The pod shop/web waits for a node, a volume or an image.", next: "kubectl -n shop describe pod web",
		},
	}
}

// fsync has writes that take between two times, in seconds.
func fsync(from, to string) []string {
	const name = `etcd_disk_wal_fsync_duration_seconds_bucket{instance="cp-1",le="`
	return []string{name + from + `"} 0x60`, name + to + `"} 0+100x60`, name + `+Inf"} 0+100x60`}
}

// disk has a file system with a part of its space and of its inodes free, in percent.
func disk(space, inodes int) []string {
	const labels = `{instance="w-1",mountpoint="/"} `
	return []string{
		"node_filesystem_avail_bytes" + labels + constant(space), "node_filesystem_size_bytes" + labels + constant(100),
		"node_filesystem_files_free" + labels + constant(inodes), "node_filesystem_files" + labels + constant(100),
	}
}

func volume(free int) []string {
	const labels = `{namespace="shop",persistentvolumeclaim="orders"} `
	return []string{"kubelet_volume_stats_available_bytes" + labels + constant(free), "kubelet_volume_stats_capacity_bytes" + labels + constant(100)}
}

func constant(value int) string {
	text, _ := json.Marshal(value)
	return string(text) + "x60"
}

// certificate is valid from the begin of the test.
func certificate(ca, seconds string) []string {
	labels := `{instance="w-1",path="/x.crt",ca="` + ca + `"} `
	return []string{"muster_certificate_not_before_timestamp_seconds" + labels + "0x60", "muster_certificate_not_after_timestamp_seconds" + labels + seconds + "x60"}
}

type alert struct {
	name          string
	at            string   // time of the test; default: 1h
	fires, silent []string // series
	labels        string
	summary, next string
	runbook       string // the topic of muster help
}

// object is one of the file of promtool (docs/configuration/unit_testing_rules.md in Prometheus).
type object map[string]any

// test returns a test that expects the alert, or that it is silent.
func (a alert) test(series []string, fires bool) object {
	in := []object{}
	for _, s := range series {
		at := strings.LastIndex(s, " ")
		in = append(in, object{"series": s[:at], "values": s[at+1:]})
	}
	expected := []object{}
	if fires {
		labels := make(map[string]string)
		for _, l := range strings.Fields(a.labels) {
			name, value, _ := strings.Cut(l, "=")
			labels[name] = value
		}
		annotations := object{"summary": a.summary, "next": a.next, "runbook": "muster help " + a.runbook}
		expected = append(expected, object{"exp_labels": labels, "exp_annotations": annotations})
	}
	at := a.at
	if at == "" {
		at = "1h"
	}
	return object{"name": a.name, "interval": "1m", "input_series": in, "alert_rule_test": []object{{"eval_time": at, "alertname": a.name, "exp_alerts": expected}}}
}

// renewal is a Certificate that expires after two hours, and is to be renewed after some seconds.
func renewal(seconds string) []string {
	return []string{
		`certmanager_certificate_expiration_timestamp_seconds{namespace="shop",name="web"} 7200x60`,
		`certmanager_certificate_renewal_timestamp_seconds{namespace="shop",name="web"} ` + seconds + "x60",
	}
}

// Prometheus accepts the configuration that the add-on writes.
func TestConfiguration(t *testing.T) {
	text, err := os.ReadFile("../../../../addons/testdata/monitoring.yaml.golden")
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range strings.Split(string(text), "\n---\n") {
		var o struct{ Data map[string]string }
		if err := yaml.Unmarshal([]byte(object), &o); err != nil {
			t.Fatal(err)
		}
		if text, ok := o.Data["prometheus.yaml"]; ok {
			c, err := config.Load(text, slog.New(slog.DiscardHandler))
			if err != nil || len(c.ScrapeConfigs) < 10 {
				t.Errorf("%+v, %v", c, err)
			}
			return
		}
	}
	t.Error("the golden file has no configuration")
}

// TestAlerts runs `promtool test rules`.
func TestAlerts(t *testing.T) {
	text, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	untested := make(map[string]bool)
	for _, found := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(text), -1) {
		untested[found[1]] = true
	}
	path, err := filepath.Abs(rules)
	if err != nil {
		t.Fatal(err)
	}
	var tests []object
	for _, a := range append(alerts(), workAlerts()...) {
		delete(untested, a.name)
		tests = append(tests, a.test(a.fires, true))
		if a.silent != nil {
			tests = append(tests, a.test(a.silent, false))
		}
	}
	if len(untested) > 0 {
		t.Errorf("alerts without a test: %v", untested)
	}
	file, err := json.Marshal(object{"rule_files": []string{path}, "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	input := filepath.Join(t.TempDir(), "tests.yaml") // JSON is YAML
	if err := os.WriteFile(input, file, 0o600); err != nil {
		t.Fatal(err)
	}
	// The tags leave out the service discoveries, as in the image.
	out, err := exec.CommandContext(t.Context(), "go", "run", "-trimpath", "-tags=remove_all_sd", "github.com/prometheus/prometheus/cmd/promtool", "test", "rules", input).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
