apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: logs
  labels:
    k8s-app: logs
---
# It verifies the tokens of collectors.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:logs
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:logs
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:logs
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: logs
{{- if .VolumeClass}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  namespace: kube-system
  name: logs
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
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: logs
  labels:
    k8s-app: logs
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
      k8s-app: logs
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
        # Without a claim its data ends with the pod, and keeps no node from being drained.
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
      labels:
        k8s-app: logs
    spec:
      serviceAccountName: logs
      priorityClassName: system-cluster-critical
      nodeSelector:
        kubernetes.io/os: linux
      # Its writes would slow down etcd.
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions:
              - key: node-role.kubernetes.io/control-plane
                operator: DoesNotExist
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
      # Any client could read and delete all logs, so only the pod itself can connect to it.
      # `kubectl port-forward` enters the pod with the rights of an administrator.
      - name: victoria-logs
        image: {{.Image "victoria-logs" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - -httpListenAddr=127.0.0.1:9428
        - -storageDataPath=/data
        - -retentionPeriod={{.Option "retention"}}
        # It deletes whole days, and needs room for the current one.
        - -retention.maxDiskSpaceUsageBytes={{.Percent "size" 80}}MiB
        - -loggerLevel=WARN
        resources:
          requests:
            cpu: {{.PerHundred 50}}m
            memory: {{.PerHundred 100}}Mi
          limits:
            memory: {{.PerHundred 500}}Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
      - name: receiver
        image: {{.Image "victoria-logs" | quote}}
        imagePullPolicy: IfNotPresent
        command: [/receiver, "-writer=system:serviceaccount:kube-system:logs-collector"]
        ports:
        - name: https
          containerPort: 9429
          protocol: TCP
        resources:
          requests:
            cpu: 10m
            memory: 30Mi
          limits:
            memory: 200Mi
        # The answer is that of VictoriaLogs. It opens all its data before it is ready.
        startupProbe:
          httpGet:
            path: /health
            port: https
            scheme: HTTPS
          periodSeconds: 2
          failureThreshold: 300
        readinessProbe:
          httpGet:
            path: /health
            port: https
            scheme: HTTPS
          periodSeconds: 10
          timeoutSeconds: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: tls
          mountPath: /tls
          readOnly: true
      volumes:
      - name: data
{{- if .VolumeClass}}
        persistentVolumeClaim:
          claimName: logs
{{- else}}
        emptyDir:
          sizeLimit: {{.Option "size"}}
{{- end}}
      - name: tls
        secret:
          secretName: logs-tls
          defaultMode: 0440
---
apiVersion: v1
kind: Service
metadata:
  namespace: kube-system
  name: logs
  labels:
    k8s-app: logs
spec:
  selector:
    k8s-app: logs
  ports:
  - name: https
    port: 443
    targetPort: https
    protocol: TCP
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: logs-collector
  labels:
    k8s-app: logs-collector
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:logs-collector
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:logs-collector
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:logs-collector
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: logs-collector
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: kube-system
  name: logs-collector
  labels:
    k8s-app: logs-collector
spec:
  selector:
    matchLabels:
      k8s-app: logs-collector
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: logs-collector
    spec:
      serviceAccountName: logs-collector
      # The logs of a node that lacks memory are those that will be read.
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      # Root, as only root can read the logs of all pods and units.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        # SELinux lets no other type use the host's files.
        seLinuxOptions:
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: vlagent
        image: {{.Image "vlagent" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - -kubernetesCollector
        # For the container journal.
        - -httpListenAddr=127.0.0.1:9429
        # Without it, it connects to IPv4 addresses only.
        - -enableTCP6
        - -tmpDataPath=/buffer
        - -remoteWrite.url=https://logs.kube-system.svc/insert/native
        - -remoteWrite.tlsCAFile=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt
        - -remoteWrite.bearerTokenFile=/token/token
        - -remoteWrite.queues=2
        # About the smallest size there is.
        - -remoteWrite.maxDiskUsagePerURL=540MB
        - -loggerLevel=WARN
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
        - name: buffer
          mountPath: /buffer
        - name: log
          mountPath: /var/log
          readOnly: true
        - name: token
          mountPath: /token
          readOnly: true
      - name: journal
        image: {{.Image "vlagent" | quote}}
        imagePullPolicy: IfNotPresent
        command: [/journal, -position=/buffer/journal]
        resources:
          requests:
            cpu: 10m
            memory: 20Mi
          limits:
            memory: 100Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: buffer
          mountPath: /buffer
        # journalctl and its libraries.
        - name: usr
          mountPath: /usr
          readOnly: true
        - name: log
          mountPath: /var/log
          readOnly: true
        - name: run-log
          mountPath: /run/log
          readOnly: true
      volumes:
      - name: buffer
        hostPath:
          path: {{.Option "buffer" | quote}}
          type: Directory
      - name: usr
        hostPath:
          path: /usr
          type: Directory
      - name: log
        hostPath:
          path: /var/log
          type: Directory
      # Journals that end with a boot.
      - name: run-log
        hostPath:
          path: /run/log
          type: Directory
      - name: token
        projected:
          sources:
          - serviceAccountToken:
              audience: victoria-logs
              expirationSeconds: 3600
              path: token
