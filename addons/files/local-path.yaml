# It creates pods with directories of the host, so it can do what an administrator can. In
# kube-system no other user can use its account.
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: local-path-provisioner
  labels:
    k8s-app: local-path-provisioner
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:local-path-provisioner
rules:
- apiGroups: [""]
  resources: [nodes, persistentvolumeclaims]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list, watch, create, patch, update, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [storage.k8s.io]
  resources: [storageclasses]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:local-path-provisioner
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:local-path-provisioner
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: local-path-provisioner
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:local-path-provisioner
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, create, delete]
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
# Its readiness check lists them.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:local-path-provisioner
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:local-path-provisioner
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: local-path-provisioner
---
# The provisioner reads both files again when they change.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: kube-system
  name: local-path-provisioner
  labels:
    k8s-app: local-path-provisioner
data:
  config.json: |
    {
      "nodePathMap": [{
        "node": "DEFAULT_PATH_FOR_NON_LISTED_NODES",
        "paths": [{{range $i, $directory := .Options "directories"}}{{if $i}}, {{end}}{{quote $directory}}{{end}}]
      }],
      "setupCommand": "/volume",
      "teardownCommand": "/volume"
    }
  helperPod.yaml: |
    apiVersion: v1
    kind: Pod
    metadata:
      name: helper-pod
      # It may start while its node is drained. The provisioner creates it again.
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      priorityClassName: system-node-critical
      automountServiceAccountToken: false
      # It runs on the node of the volume, whatever the taints are.
      tolerations:
      - operator: Exists
      securityContext:
        # SELinux lets no other type use the host's files.
        seLinuxOptions:
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: helper-pod
        image: {{.Image "local-path-provisioner" | quote}}
        imagePullPolicy: IfNotPresent
        resources:
          requests:
            cpu: 10m
            memory: 16Mi
          limits:
            memory: 64Mi
        # Root, to delete files of all users: DAC_OVERRIDE and FOWNER stay.
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [AUDIT_WRITE, CHOWN, FSETID, KILL, MKNOD, NET_BIND_SERVICE, NET_RAW, SETFCAP, SETGID, SETPCAP, SETUID, SYS_CHROOT]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: local-path-provisioner
  labels:
    k8s-app: local-path-provisioner
spec:
  # Two would create each volume twice. Volumes that exist do not need it.
  replicas: 1
  strategy:
    # Recreate would also wait for a pod on a dead node, which never ends.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      k8s-app: local-path-provisioner
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
        # Its client-go, before 0.36, reads the CA only when it starts.
        muster/ca: {{ca "kubernetes"}}
      labels:
        k8s-app: local-path-provisioner
    spec:
      serviceAccountName: local-path-provisioner
      priorityClassName: system-cluster-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: local-path-provisioner
        image: {{.Image "local-path-provisioner" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - start
        - --config=/config/config.json
        - --helper-pod-file=/config/helperPod.yaml
        - --configmap-name=local-path-provisioner
        - --namespace=kube-system
        # Of the pods that create and delete directories.
        - --service-account-name=default
        env:
        - name: CONFIG_MOUNT_PATH
          value: /config
        ports:
        - name: health
          containerPort: 8080
          protocol: TCP
        resources:
          requests:
            cpu: 10m
            memory: 40Mi
          limits:
            memory: 200Mi
        readinessProbe:
          httpGet:
            path: /ready
            port: health
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 3
        livenessProbe:
          httpGet:
            path: /health
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: config
          mountPath: /config
          readOnly: true
      volumes:
      - name: config
        configMap:
          name: local-path-provisioner
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-path
  annotations:
    storageclass.kubernetes.io/is-default-class: {{.Option "default" | quote}}
    # Unlike a hostPath, such a volume gets the group of its pod (fsGroup), and a pod does not
    # start with an empty directory if the disk is missing.
    defaultVolumeType: local
provisioner: rancher.io/local-path
# A volume is on the node that the scheduler has selected for its first pod.
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Delete
---
# For PersistentVolumes that an administrator creates for disks and partitions.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-static
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
