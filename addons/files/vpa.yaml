{{define "container"}}image: {{.Image "vertical-pod-autoscaler" | quote}}
        imagePullPolicy: IfNotPresent
        resources:
          requests:
            cpu: 20m
            memory: {{.PerHundred 50}}Mi
          limits:
            memory: {{.PerHundred 1000}}Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: vpa
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:vpa
rules:
- apiGroups: [""]
  resources: [limitranges, namespaces, nodes, pods, replicationcontrollers]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [daemonsets, deployments, replicasets, statefulsets]
  verbs: [get, list, watch]
- apiGroups: [batch]
  resources: [cronjobs, jobs]
  verbs: [get, list, watch]
# A target may be of any kind that can be scaled.
- apiGroups: ["*"]
  resources: ["*/scale"]
  verbs: [get]
- apiGroups: [metrics.k8s.io]
  resources: [pods]
  verbs: [get, list]
- apiGroups: [autoscaling.k8s.io]
  resources: [verticalpodautoscalers]
  verbs: [get, list, watch]
- apiGroups: [autoscaling.k8s.io]
  resources: [verticalpodautoscalers/status]
  verbs: [get, patch]
- apiGroups: [autoscaling.k8s.io]
  resources: [verticalpodautoscalercheckpoints]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [pods, pods/resize]
  verbs: [patch]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: ["", events.k8s.io]
  resources: [events]
  verbs: [get, list, watch, create, patch, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:vpa
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:vpa
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: vpa
---
# The updater changes pods only while the webhook renews this Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:vpa
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, list, watch, create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [update]
  resourceNames: [vpa-admission-controller]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:vpa
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:vpa
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: vpa
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: vpa
  labels:
    k8s-app: vpa
spec:
  replicas: 1
  # Two updaters would evict twice as many pods.
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels:
      k8s-app: vpa
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: vpa
    spec:
      serviceAccountName: vpa
      priorityClassName: system-cluster-critical
      # It may change every pod.
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: recommender
        {{template "container" .}}
        readinessProbe:
          httpGet: {path: /health-check, port: 8942}
      - name: updater
        {{template "container" .}}
        command: [/updater]
        readinessProbe:
          httpGet: {path: /health-check, port: 8943}
      - name: webhook
        {{template "container" .}}
        command: [/admission-controller]
        args: [--register-webhook=false, --reload-cert, --tls-cert-file=/tls/tls.crt, --tls-private-key=/tls/tls.key]
        ports:
        - name: https
          containerPort: 8000
        readinessProbe:
          httpGet: {path: /health-check, port: 8944}
        volumeMounts:
        - name: tls
          mountPath: /tls
          readOnly: true
      volumes:
      - name: tls
        secret:
          secretName: vpa-webhook-tls
          defaultMode: 0440
---
apiVersion: v1
kind: Service
metadata:
  namespace: kube-system
  name: vpa-webhook
spec:
  selector:
    k8s-app: vpa
  ports:
  - name: https
    port: 443
    targetPort: https
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: vpa-webhook-config
webhooks:
- name: vpa.k8s.io
  admissionReviewVersions: [v1]
  sideEffects: None
  # Without it, pods start with their own requests.
  failurePolicy: Ignore
  timeoutSeconds: 5
  clientConfig:
    caBundle: {{ca "kubernetes"}}
    service: {namespace: kube-system, name: vpa-webhook}
  rules:
  - {operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}
  - {operations: [CREATE, UPDATE], apiGroups: [autoscaling.k8s.io], apiVersions: ["*"], resources: [verticalpodautoscalers]}
