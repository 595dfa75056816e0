apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: monitoring
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:monitoring
rules:
# Of kubelets and API servers it reads the metrics, and nothing else.
- apiGroups: [""]
  resources: [nodes/metrics]
  verbs: [get]
- nonResourceURLs: [/metrics]
  verbs: [get]
# What Prometheus finds its targets by, and kube-state-metrics reports.
- apiGroups: [""]
  resources: [nodes, pods]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [deployments, daemonsets, statefulsets]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:monitoring
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:monitoring
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: monitoring
---
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: kube-system
  name: monitoring
binaryData:
  kubernetes-ca.crt: {{ca "kubernetes"}}
  kubelet-serving-ca.crt: {{ca "kubelet-serving"}}
data:
  prometheus.yaml: |
    global:
      scrape_interval: 30s
      evaluation_interval: 30s
      external_labels:
        cluster: {{.Inventory.Cluster | quote}}
    storage:
      tsdb:
        retention:
          time: {{.Option "retention"}}
          # Blocks that are written and the log of the latest hours need the rest.
          size: {{.Percent "size" 80}}MB
    rule_files: [/config/rules.yaml, /config/limits.yaml, /rules/*.yaml]
    alerting:
      alertmanagers:
      - static_configs:
        - targets: ["127.0.0.1:9093"]
    scrape_configs:
    - job_name: prometheus
      static_configs: [{targets: ["127.0.0.1:9090"]}]
      metric_relabel_configs: &own
      - source_labels: [__name__]
        regex: (process|prometheus_tsdb_head_series|prometheus_tsdb_storage|prometheus_notifications_dropped|prometheus_rule_evaluation_failures|alertmanager_(notifications|alerts)).*
        action: keep
    - job_name: alertmanager
      static_configs: [{targets: ["127.0.0.1:9093"]}]
      metric_relabel_configs: *own
    - job_name: kube-state-metrics
      honor_labels: true
      static_configs: [{targets: ["127.0.0.1:8080"]}]

    # The jobs that find nodes in the same way share one connection to the API server.
    - job_name: apiserver
      scheme: https
      authorization: &token {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
      tls_config: {ca_file: /config/kubernetes-ca.crt, server_name: kubernetes.default.svc}
      kubernetes_sd_configs: &nodes [{role: node}]
      relabel_configs:
      - source_labels: [__meta_kubernetes_node_labelpresent_node_role_kubernetes_io_control_plane]
        regex: "true"
        action: keep
      - &instance {source_labels: [__meta_kubernetes_node_name], target_label: instance}
      - source_labels: [__address__]
        regex: (.+):\d+
        replacement: ${1}:6443
        target_label: __address__
      # An API server has more metrics than all nodes of a small cluster.
      metric_relabel_configs:
      - source_labels: [__name__]
        regex: apiserver_(request_total|admission_webhook_rejection_count|current_inflight_requests|resource_objects|storage_size_bytes)|process_.*
        action: keep
    - job_name: kubelet
      scheme: https
      authorization: *token
      tls_config: &kubelet {ca_file: /config/kubelet-serving-ca.crt}
      kubernetes_sd_configs: *nodes
      relabel_configs: [*instance]
      metric_relabel_configs:
      - source_labels: [__name__]
        regex: kubelet_(running_.*|volume_stats_.*|.*_expiration_renew_errors|.*_ttl_seconds|evictions)|process_.*
        action: keep
    - job_name: containers
      scheme: https
      metrics_path: /metrics/resource
      authorization: *token
      tls_config: *kubelet
      kubernetes_sd_configs: *nodes
      relabel_configs: [*instance]
    - job_name: node
      scheme: https
      tls_config: &exporter
        ca_file: /config/kubernetes-ca.crt
        cert_file: /tls/tls.crt
        key_file: /tls/tls.key
        server_name: node-exporter.kube-system.svc
      kubernetes_sd_configs: *nodes
      relabel_configs:
      - *instance
      - &exporter-port
        source_labels: [__address__]
        regex: (.+):\d+
        replacement: ${1}:10262
        target_label: __address__
{{- with .Members}}
    - job_name: etcd
      scheme: https
      metrics_path: /etcd
      tls_config: *exporter
      kubernetes_sd_configs: *nodes
      relabel_configs:
      - source_labels: [__meta_kubernetes_node_name]
        regex: {{. | quote}}
        action: keep
      - *instance
      - *exporter-port
      metric_relabel_configs:
      - source_labels: [__name__]
        regex: etcd_(debugging_server_alarms|server_(has_leader|leader_changes_seen_total|quota_backend_bytes|proposals_.*)|mvcc_db_.*|disk_(wal_fsync|backend_commit)_duration_seconds_.*|network_peer_round_trip_time_seconds_(sum|count))|process_.*
        action: keep
{{- end}}
{{- if ne .Inventory.Network.Proxy "none"}}
    - job_name: proxier
      scheme: https
      metrics_path: /proxier
      tls_config: *exporter
      kubernetes_sd_configs: *nodes
      relabel_configs: [*instance, *exporter-port]
      metric_relabel_configs:
      - source_labels: [__name__]
        regex: muster_proxier_.*(total|conflicts|faults|frontends|findings)|kubeproxy_sync_proxy_rules_(last_timestamp_seconds|duration_seconds_(sum|count))|process_.*
        action: keep
{{- end}}

    # These find pods in the same way.
    - job_name: coredns
      kubernetes_sd_configs: &pods [{role: pod}]
      relabel_configs:
      - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_k8s_app, __meta_kubernetes_pod_container_port_number]
        regex: kube-system;kube-dns;9153
        action: keep
      - &pod {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      metric_relabel_configs:
      - source_labels: [__name__]
        regex: coredns_(dns_(requests|responses)_total|dns_request_duration_seconds_.*|cache_(hits|misses)_total|panics_total)|process_.*
        action: keep
    - job_name: cert-manager
      kubernetes_sd_configs: *pods
      relabel_configs:
      - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_k8s_app, __meta_kubernetes_pod_container_port_number]
        regex: cert-manager;cert-manager;9402
        action: keep
      - *pod
    # Pods of users with the annotation prometheus.io/scrape: "true".
    - job_name: pods
      kubernetes_sd_configs: *pods
      relabel_configs:
      - source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape, __meta_kubernetes_pod_phase]
        regex: true;Running
        action: keep
      - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scheme], regex: "(https?)", target_label: __scheme__}
      - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path], regex: "(.+)", target_label: __metrics_path__}
      - source_labels: [__address__, __meta_kubernetes_pod_annotation_prometheus_io_port]
        regex: (\[.+\]|[^:]+)(?::\d+)?;(\d+)
        replacement: ${1}:${2}
        target_label: __address__
      - *pod
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
  alertmanager.yaml: |
    # All alerts that fire are in one message.
    route:
      receiver: operators
      group_by: [cluster]
      group_wait: 30s
      group_interval: 2m
      repeat_interval: 12h
      routes:
      - matchers: [alertname = Watchdog]
        receiver: watchdog
        group_wait: 0s
        group_interval: 30s
        repeat_interval: 1m
    receivers:
    - name: operators
{{- with .Options "mail"}}
      email_configs:
{{- range .}}
      - to: {{. | quote}}
        from: {{$.Option "mailFrom" | quote}}
        smarthost: {{$.Option "mailServer" | quote}}
{{- with $.Option "mailUser"}}
        auth_username: {{. | quote}}
        auth_password_file: /secrets/mail-password
{{- end}}
        send_resolved: true
{{- end}}
{{- end}}
{{- with .Option "webhook"}}
      webhook_configs:
      - {{if eq . "secret"}}url_file: /secrets/webhook{{else}}url: {{. | quote}}{{end}}
{{- end}}
    - name: watchdog
{{- with .Option "watchdog"}}
      webhook_configs:
      - {{if eq . "secret"}}url_file: /secrets/watchdog{{else}}url: {{. | quote}}{{end}}
        send_resolved: false
{{- end}}
  # How old backups may become depends on the inventory.
  limits.yaml: |
    groups:
    - name: limits
      rules:
      - record: muster_backup_interval_seconds
        expr: vector({{.Inventory.Backup.Every.Seconds}})
  rules.yaml: |
{{text "rules/monitoring.yaml" 4}}
{{- if .VolumeClass}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  namespace: kube-system
  name: monitoring
  # Its data expires, and its backups would take the room of those of databases.
  annotations:
    muster/backup-every: never
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {{.VolumeClass | quote}}
  resources:
    requests:
      storage: {{.Option "size"}}
{{- end}}
---
# All of it is in one pod: nothing but the pod itself can connect to Prometheus, Alertmanager and
# kube-state-metrics, which have no users. `kubectl port-forward` enters the pod with the rights of
# an administrator.
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: monitoring
  labels:
    k8s-app: monitoring
spec:
  replicas: 1
  # Two pods cannot write the same data.
  strategy:
{{- if .VolumeClass}}
    type: Recreate
{{- else}}
    # Recreate would also wait for a pod on a dead node, which never ends.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
{{- end}}
  selector:
    matchLabels:
      k8s-app: monitoring
  template:
    metadata:
      labels:
        k8s-app: monitoring
      annotations:
        muster/images: {{quote .Checksum}}
        # Without a claim its data ends with the pod, and keeps no node from being drained.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        # Alertmanager reads its configuration only when it starts.
        muster/options: {{.Digest | quote}}
    spec:
      serviceAccountName: monitoring
      priorityClassName: system-cluster-critical
      # Control planes connect to all kubelets anyway, so no firewall needs another rule.
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      # Prometheus writes what it has in memory.
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: prometheus
        image: {{.Image "prometheus" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --config.file=/config/prometheus.yaml
        - --config.auto-reload
        - --storage.tsdb.path=/data/prometheus
        - --web.listen-address=127.0.0.1:9090
        - --web.external-url=http://localhost:9090/
        - --web.user-assets=/vmui
        - --log.level=warn
        resources:
          requests:
            cpu: {{.PerHundred 100}}m
            memory: {{.PerHundred 150}}Mi
          limits:
            memory: {{.PerHundred 2000}}Mi
        # It reads its log before it is ready, which may take minutes.
        startupProbe:
          exec:
            command: [/probe, "http://127.0.0.1:9090/-/ready"]
          periodSeconds: 5
          timeoutSeconds: 10
          failureThreshold: 240
        livenessProbe:
          exec:
            command: [/probe, "http://127.0.0.1:9090/-/healthy"]
          periodSeconds: 30
          timeoutSeconds: 10
          failureThreshold: 6
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
        - name: config
          mountPath: /config
          readOnly: true
        - name: rules
          mountPath: /rules
          readOnly: true
        - name: tls
          mountPath: /tls
          readOnly: true
      - name: alertmanager
        image: {{.Image "alertmanager" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --config.file=/config/alertmanager.yaml
        - --storage.path=/data/alertmanager
        - --web.listen-address=127.0.0.1:9093
        - --web.external-url=http://localhost:9093/
        - --cluster.listen-address=
        - --log.level=warn
{{- with .Option "ca"}}
        # Trusted beside Mozilla's CAs (internal/bundle/modules/alertmanager/roots).
        env:
        - name: MUSTER_CA
          value: {{. | quote}}
{{- end}}
        resources:
          requests:
            cpu: 10m
            memory: 40Mi
          limits:
            memory: 200Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
        - name: config
          mountPath: /config
          readOnly: true
        - name: secrets
          mountPath: /secrets
          readOnly: true
      - name: kube-state-metrics
        image: {{.Image "kube-state-metrics" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --host=127.0.0.1
        - --port=8080
        - --telemetry-host=127.0.0.1
        - --resources=nodes,pods,deployments,daemonsets,statefulsets
        - --metric-allowlist=kube_node_(info|spec_unschedulable|status_.+),kube_pod_(info|owner|status_(phase|ready|unschedulable)|container_status_(restarts_total|ready|waiting_reason|last_terminated_reason)|container_resource_.+),kube_(deployment|daemonset|statefulset)_(metadata_generation|spec_replicas|replicas|status_.+)
        resources:
          requests:
            cpu: {{.PerHundred 10}}m
            memory: {{.PerHundred 50}}Mi
          limits:
            memory: {{.PerHundred 250}}Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
      volumes:
      - name: data
{{- if .VolumeClass}}
        persistentVolumeClaim:
          claimName: monitoring
{{- else}}
        emptyDir:
          sizeLimit: {{.Option "size"}}
{{- end}}
      - name: config
        configMap:
          name: monitoring
      # Rules of the user.
      - name: rules
        configMap:
          name: monitoring-rules
          optional: true
      - name: secrets
        secret:
          secretName: monitoring-secrets
          optional: true
          defaultMode: 0440
      - name: tls
        secret:
          secretName: monitoring-client-tls
          defaultMode: 0440
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: node-exporter
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: kube-system
  name: node-exporter
  labels:
    k8s-app: node-exporter
spec:
  selector:
    matchLabels:
      k8s-app: node-exporter
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: node-exporter
    spec:
      serviceAccountName: node-exporter
      priorityClassName: system-cluster-critical
      # It relays the metrics of services that listen on the host's loopback address.
      hostNetwork: true
      dnsPolicy: Default
      terminationGracePeriodSeconds: 5
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      # Of the host's files it can read those that every user can.
      securityContext:
        # SELinux lets no other type use the host's files.
        seLinuxOptions:
          type: spc_t
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: node-exporter
        image: {{.Image "node-exporter" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --listen=[$(HOST_IP)]:10262
        - --tls-cert=/tls/tls.crt
        - --tls-key=/tls/tls.key
        - --client-ca=/config/kubernetes-ca.crt
        - --client=muster:pod:kube-system:monitoring
        - --relay=/etcd=http://127.0.0.1:2381/metrics
        - --relay=/proxier=http://127.0.0.1:10249/metrics
        - --host=/host
        - --path.rootfs=/host
        - --path.procfs=/host/proc
        - --path.sysfs=/host/sys
        - --path.udev.data=/host/run/udev/data
        - --collector.cpu
        - --collector.diskstats
        - --collector.filesystem
        - --collector.filesystem.mount-points-exclude=^/(dev|proc|run|sys|var/lib/(containerd|kubelet)/.+)($|/)
        - --collector.loadavg
        - --collector.meminfo
        - --collector.netdev
        - --collector.netdev.device-exclude=^(lo|veth.*)$
        - --collector.uname
        env:
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        - name: GOMAXPROCS
          value: "1"
        ports:
        - name: metrics
          containerPort: 10262
          protocol: TCP
        resources:
          requests:
            cpu: 10m
            memory: 25Mi
          limits:
            memory: 100Mi
        readinessProbe:
          httpGet:
            path: /healthz
            port: metrics
            scheme: HTTPS
          periodSeconds: 10
        livenessProbe:
          httpGet:
            path: /healthz
            port: metrics
            scheme: HTTPS
          periodSeconds: 30
          timeoutSeconds: 5
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: host
          mountPath: /host
          readOnly: true
          # Otherwise a file system that the host unmounts would stay mounted here.
          mountPropagation: HostToContainer
        - name: config
          mountPath: /config
          readOnly: true
        - name: tls
          mountPath: /tls
          readOnly: true
      volumes:
      - name: host
        hostPath:
          path: /
          type: Directory
      - name: config
        configMap:
          name: monitoring
          items:
          - key: kubernetes-ca.crt
            path: kubernetes-ca.crt
      - name: tls
        secret:
          secretName: node-exporter-tls
          defaultMode: 0440
