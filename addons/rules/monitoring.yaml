# Rules of the add-on monitoring. `next` is the command to run on the operator's machine, and `runbook` shows what to do.
# docs/monitoring.md has a table of the alerts, and internal/bundle/modules/prometheus tests for each.
groups:
- name: monitoring
  rules:
  # It always fires. Where it arrives, its absence shows that monitoring itself has failed.
  - alert: Watchdog
    expr: vector(1)
    labels: {severity: none}
    annotations:
      summary: Monitoring works.
      next: muster status
      runbook: muster help monitoring the-watchdog-is-silent
  - alert: TargetDown
    expr: up{job!~"etcd|apiserver|kubelet|containers|proxier"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }} on {{ $labels.instance }} serves no metrics."
      next: muster status
      runbook: muster help monitoring a-target-serves-no-metrics
  - alert: NotificationsFail
    expr: rate(alertmanager_notifications_failed_total[5m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Alerts cannot be sent by {{ $labels.integration }}."
      next: kubectl -n kube-system logs deployment/monitoring -c alertmanager
      runbook: muster help monitoring alerts-are-not-delivered

- name: etcd
  rules:
  - alert: EtcdMemberDown
    expr: up{job="etcd"} == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The etcd member on {{ $labels.instance }} does not answer."
      next: muster etcd members
      runbook: muster help emergencies quorum
  - alert: EtcdNoLeader
    expr: etcd_server_has_leader == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The etcd member on {{ $labels.instance }} has no leader: the cluster cannot be changed."
      next: muster etcd members
      runbook: muster help emergencies quorum
  - alert: EtcdSlowDisk
    expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The disk of etcd on {{ $labels.instance }} needs {{ $value | humanizeDuration }} for a write."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help monitoring the-etcd-disk-is-slow
  - alert: EtcdDatabaseLarge
    expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.75
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "The database of etcd on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its maximum size. At 100 % the cluster cannot be changed."
      next: muster etcd defrag
      runbook: muster help maintenance-guide a-full-database
  - alert: EtcdAlarm
    expr: max by (alarm_type) (etcd_debugging_server_alarms) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "etcd has the alarm {{ $labels.alarm_type }}: the cluster cannot be changed."
      next: muster status
      runbook: muster help maintenance-guide a-full-database

- name: control planes
  rules:
  # Without an answer since it started, Prometheus does not know the API servers and nodes.
  - alert: APIServerDown
    expr: up{job="apiserver"} == 0 or absent(up{job="apiserver"})
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The API server {{ with $labels.instance }}{{ . }} {{ end }}does not answer."
      next: muster status
      runbook: muster help emergencies kubectl
  - alert: APIServerErrors
    expr: sum by (instance) (rate(apiserver_request_total{code=~"5.."}[5m])) / sum by (instance) (rate(apiserver_request_total[5m])) > 0.05
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The API server {{ $labels.instance }} refuses {{ $value | humanizePercentage }} of all requests with an error of its own."
      next: muster status
      runbook: muster help emergencies kubectl
  # Controllers repeat a refused request after 17 minutes at the latest.
  - alert: WebhookDown
    expr: sum by (name) (increase(apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error"}[20m])) > 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "Requests are refused, as the webhook {{ $labels.name }} does not answer."
      next: muster diagnose stuck
      runbook: muster help troubleshooting-stuck webhook-unavailable
  - alert: ControllersIdle
    expr: >-
      count(kube_deployment_status_observed_generation < kube_deployment_metadata_generation
      and kube_deployment_status_observed_generation < kube_deployment_metadata_generation offset 3m)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "kube-controller-manager does not act on changed Deployments."
      next: muster status
      runbook: muster help troubleshooting program-idle
  - alert: SchedulerIdle
    expr: count(kube_pod_info{node=""} and kube_pod_info offset 3m unless on (uid) kube_pod_status_unschedulable)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "No scheduler acts on new pods."
      next: muster status
      runbook: muster help troubleshooting program-idle

- name: nodes
  rules:
  - alert: NodeNotReady
    expr: kube_node_status_condition{condition="Ready", status="true"} == 0
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "The node {{ $labels.node }} is not ready."
      next: "muster status {{ $labels.node }}"
      runbook: muster help emergencies notready
  - alert: KubeletDown
    expr: up{job="kubelet"} == 0
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "The kubelet of {{ $labels.instance }} does not answer."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help emergencies notready
  - alert: ServiceDown
    expr: muster_service_running == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.service }} does not run on {{ $labels.instance }}."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help emergencies notready
  - alert: ProxierDown
    expr: up{job="proxier"} == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "The service proxy of {{ $labels.instance }} does not answer: Services may not follow changes there."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help monitoring the-service-proxy-fails
  - alert: ProxierErrors
    expr: sum by (instance) (increase(muster_proxier_errors_total[10m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The kernel of {{ $labels.instance }} refuses changes of muster-proxier."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help monitoring the-service-proxy-fails
  - alert: ReconcilerErrors
    expr: muster_reconciler_errors > 0 or time() - muster_reconciler_checked_timestamp_seconds > 120
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: "muster-reconciler cannot repair the pod network of {{ $labels.instance }}."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help monitoring the-pod-network-is-not-repaired
  - alert: StrayPods
    expr: muster_reconciler_stray_pods > 0
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "Pods of {{ $labels.instance }} have addresses outside its subnet, and cannot be reached."
      next: "muster apply {{ $labels.instance }}"
      runbook: muster help troubleshooting pods-stray
  - alert: DiskFull
    expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.15 or node_filesystem_files_free / node_filesystem_files < 0.05
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Of {{ $labels.mountpoint }} on {{ $labels.instance }}, {{ $value | humanizePercentage }} are free. Below 10 % the kubelet ends pods."
      next: "muster status {{ $labels.instance }}"
      runbook: muster help emergencies disk
  - alert: VolumeFull
    expr: kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Of the volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }}, {{ $value | humanizePercentage }} are free."
      next: "kubectl -n {{ $labels.namespace }} describe pvc {{ $labels.persistentvolumeclaim }}"
      runbook: muster help monitoring a-volume-is-full
  - alert: MemoryFull
    expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.05
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Of the memory of {{ $labels.instance }}, {{ $value | humanizePercentage }} are available."
      next: "kubectl describe node {{ $labels.instance }}"
      runbook: muster help monitoring a-node-is-out-of-memory

- name: certificates
  rules:
  # muster renews a certificate when a third of its life is left.
  - alert: CertificateExpires
    expr: >-
      (muster_certificate_not_after_timestamp_seconds{ca="false"} - time())
      / (muster_certificate_not_after_timestamp_seconds - muster_certificate_not_before_timestamp_seconds) < 0.25
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.path }} on {{ $labels.instance }} was not renewed."
      next: "muster certs status {{ $labels.instance }}"
      runbook: muster help certificates a-host-does-not-renew-its-certificates
  - alert: KubeletCertificateExpires
    expr: increase(kubelet_certificate_manager_client_expiration_renew_errors[6h]) > 0 or increase(kubelet_server_expiration_renew_errors[6h]) > 0
    for: 6h
    labels: {severity: critical}
    annotations:
      summary: "The kubelet of {{ $labels.instance }} cannot renew its certificate."
      next: "muster certs status {{ $labels.instance }}"
      runbook: muster help troubleshooting certificates-end
  # A CA has to be valid for as long as what it signs.
  - alert: CAExpires
    expr: muster_certificate_not_after_timestamp_seconds{ca="true"} - time() < 365 * 86400
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The CA {{ $labels.path }} on {{ $labels.instance }} expires within a year."
      next: muster certs rotate-ca
      runbook: muster help rotate-ca
  - alert: RenewalFails
    expr: muster_renewal_errors > 0
    for: 1d
    labels: {severity: warning}
    annotations:
      summary: "muster-renew cannot renew certificates of {{ $labels.instance }}."
      next: "muster certs status {{ $labels.instance }}"
      runbook: muster help certificates a-host-does-not-renew-its-certificates

- name: cert-manager
  rules:
  - alert: CertManagerNotReady
    expr: max by (namespace, name) (certmanager_certificate_ready_status{condition="True"}) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The Certificate {{ $labels.namespace }}/{{ $labels.name }} was not issued, or has expired."
      next: "kubectl -n {{ $labels.namespace }} describe certificate {{ $labels.name }}"
      runbook: muster help monitoring cert-manager-does-not-issue-a-certificate
  # A Certificate stays ready until it expires. One that was never issued has 0 as both times.
  - alert: CertManagerNotRenewed
    expr: >-
      max by (namespace, name) (certmanager_certificate_expiration_timestamp_seconds - time() > 0
      and certmanager_certificate_renewal_timestamp_seconds > 0 < time())
    for: 30m
    labels: {severity: critical}
    annotations:
      summary: "The Certificate {{ $labels.namespace }}/{{ $labels.name }} was not renewed, and expires in {{ $value | humanizeDuration }}."
      next: "kubectl -n {{ $labels.namespace }} describe certificate {{ $labels.name }}"
      runbook: muster help monitoring cert-manager-does-not-issue-a-certificate

- name: backups
  rules:
  - alert: BackupFails
    expr: muster_backup_last_run_restorable == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "The latest backup of {{ $labels.instance }} cannot be restored, or was not created."
      next: muster backup list
      runbook: muster help backup-and-restore a-backup-fails
  - alert: BackupOld
    expr: time() - max(muster_backup_timestamp_seconds) > 2 * scalar(muster_backup_interval_seconds)
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: "The newest backup that can be restored is {{ $value | humanizeDuration }} old."
      next: muster backup create
      runbook: muster help backup-and-restore a-backup-fails
  - alert: BackupMissing
    expr: absent(muster_backup_timestamp_seconds)
    for: 1h
    labels: {severity: critical}
    annotations:
      summary: No control plane has a backup that can be restored.
      next: muster backup create
      runbook: muster help backup-and-restore a-backup-fails
  - alert: BackupNotCopied
    expr: muster_backup_copied == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.target }} lacks backups of {{ $labels.instance }}."
      next: muster status
      runbook: muster help backup-and-restore a-backup-fails
  - alert: VolumeBackupOld
    expr: time() - muster_volume_backup_timestamp_seconds > 2 * muster_volume_backup_interval_seconds
    for: 1h
    labels: {severity: critical}
    annotations:
      summary: "The volume {{ $labels.claim }} has no good backup from the last two intervals."
      next: muster volumes list
      runbook: muster help volumes-guide a-backup-of-a-volume-fails
  - alert: VolumeBackupFails
    expr: muster_volume_backup_failing == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The last backup, copy or verification of the volume {{ $labels.claim }} has failed."
      next: muster status
      runbook: muster help volumes-guide a-backup-of-a-volume-fails

- name: pods
  rules:
  - alert: PodFails
    expr: max by (namespace, pod) (kube_pod_container_status_waiting_reason{reason=~"CrashLoopBackOff|ImagePullBackOff|ErrImagePull|CreateContainerConfigError|CreateContainerError"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The pod {{ $labels.namespace }}/{{ $labels.pod }} does not start."
      next: "kubectl -n {{ $labels.namespace }} describe pod {{ $labels.pod }}"
      runbook: muster help monitoring a-pod-does-not-start
  - alert: PodPending
    expr: max by (namespace, pod) (kube_pod_status_phase{phase="Pending"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The pod {{ $labels.namespace }}/{{ $labels.pod }} waits for a node, a volume or an image."
      next: "kubectl -n {{ $labels.namespace }} describe pod {{ $labels.pod }}"
      runbook: muster help monitoring a-pod-does-not-start
