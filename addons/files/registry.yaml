apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  namespace: kube-system
  name: registry
  labels:
    k8s-app: registry
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Option "storageClass"}}
  storageClassName: {{quote .}}
  {{- end}}
  resources:
    requests:
      storage: {{.Option "size"}}
---
# Clients need a certificate of this CA, and one of the groups below to change images.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: kube-system
  name: registry
  labels:
    k8s-app: registry
binaryData:
  ca.crt: {{ca "kubernetes"}}
---
# The registry writes the names of its images here, and muster-image-guard reads them on each node.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: kube-system
  name: registry-images
  labels:
    k8s-app: registry
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: registry
  labels:
    k8s-app: registry
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:registry
  labels:
    k8s-app: registry
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [registry-images]
  verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:registry
  labels:
    k8s-app: registry
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:registry
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: registry
---
# The registry asks whether a client's certificate is revoked.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:registry
  labels:
    k8s-app: registry
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: registry
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:image-guard
  labels:
    k8s-app: registry
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [registry-images]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:image-guard
  labels:
    k8s-app: registry
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:image-guard
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: Group
  name: system:nodes
---
# containerd does not use the cluster's DNS, so that the address is fixed.
apiVersion: v1
kind: Service
metadata:
  namespace: kube-system
  name: registry
  labels:
    k8s-app: registry
spec:
  selector:
    k8s-app: registry
  clusterIP: {{quote (index .ServiceIPs 0).String}}
  clusterIPs:{{range .ServiceIPs}}
  - {{quote .String}}{{end}}
  ipFamilyPolicy: {{if gt (len .ServiceIPs) 1}}PreferDualStack{{else}}SingleStack{{end}}
  ports:
  - name: https
    port: 443
    targetPort: https
    protocol: TCP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: registry
  labels:
    k8s-app: registry
spec:
  # One writes to the volume.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      k8s-app: registry
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: registry
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: registry
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: registry
        image: {{.Image "distribution" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --directory=/data
        - --listen=:5000
        - --cert=/tls/tls.crt
        - --key=/tls/tls.key
        - --client-ca=/config/ca.crt
        - --publishers=muster:cluster-admins,image-publishers
        ports:
        - name: https
          containerPort: 5000
          protocol: TCP
        resources:
          requests:
            cpu: 10m
            memory: 30Mi
          limits:
            memory: 500Mi
        readinessProbe:
          httpGet:
            path: /v2/
            port: https
            scheme: HTTPS
          periodSeconds: 5
          timeoutSeconds: 5
        livenessProbe:
          httpGet:
            path: /v2/
            port: https
            scheme: HTTPS
          periodSeconds: 20
          timeoutSeconds: 10
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /data
        - name: tls
          mountPath: /tls
          readOnly: true
        - name: config
          mountPath: /config
          readOnly: true
      volumes:
      - name: data
        persistentVolumeClaim:
          claimName: registry
      - name: tls
        secret:
          secretName: registry-tls
          defaultMode: 0440
      - name: config
        configMap:
          name: registry
