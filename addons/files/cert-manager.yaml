{{- $gateways := or (.Has "ingress") (eq (.Option "gatewayAPI") "true") -}}
# A namespace of its own, as ClusterIssuers use the Secrets in it. The kinds are in the artifact
# cert-manager-kinds. The names are those of cert-manager's chart, which other programs expect.
apiVersion: v1
kind: Namespace
metadata:
  name: cert-manager
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: cert-manager
  name: cert-manager
---
# Those of templates/rbac.yaml in the chart, without Kubernetes' own signing requests and OpenShift.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:cert-manager
rules:
- apiGroups: [cert-manager.io]
  resources: [issuers, clusterissuers]
  verbs: [get, list, watch]
- apiGroups: [cert-manager.io]
  resources: [certificates, certificaterequests]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [issuers/status, clusterissuers/status, certificates/status, certificaterequests/status]
  verbs: [update, patch]
- apiGroups: [cert-manager.io]
  resources: [signers]
  resourceNames: [issuers.cert-manager.io/*, clusterissuers.cert-manager.io/*]
  verbs: [approve]
- apiGroups: [acme.cert-manager.io]
  resources: [orders, challenges]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [acme.cert-manager.io]
  resources: [orders/status, challenges/status]
  verbs: [update, patch]
# A Certificate can name a Secret in any namespace.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
# An HTTP-01 challenge is answered by a pod in the namespace of the Certificate.
- apiGroups: [""]
  resources: [pods, services]
  verbs: [get, list, watch, create, delete]
- apiGroups: [networking.k8s.io]
  resources: [ingresses]
  verbs: [get, list, watch, create, update, delete]
{{- if $gateways}}
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways]
  verbs: [get, list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [httproutes]
  verbs: [get, list, watch, create, update, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways/finalizers]
  verbs: [update]
{{- end}}
# For owner references, if the admission plugin OwnerReferencesPermissionEnforcement is on.
- apiGroups: [cert-manager.io, acme.cert-manager.io, networking.k8s.io]
  resources: [issuers/finalizers, clusterissuers/finalizers, certificates/finalizers, certificaterequests/finalizers, orders/finalizers, challenges/finalizers, ingresses/finalizers]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:cert-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:cert-manager
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: cert-manager
  name: cert-manager
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [cert-manager-controller]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: cert-manager
  name: cert-manager
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cert-manager
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:cert-manager-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [cert-manager.io]
  resources: [certificates, certificaterequests, issuers]
  verbs: [get, list, watch]
- apiGroups: [acme.cert-manager.io]
  resources: [orders, challenges]
  verbs: [get, list, watch]
---
# Users must not create Challenges or write Orders: they would get the credentials of ClusterIssuers
# (GHSA-8rvj-mm4h-c258).
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:cert-manager-edit
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [cert-manager.io]
  resources: [certificates, certificaterequests, issuers]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [cert-manager.io]
  resources: [certificates/status]
  verbs: [update]
- apiGroups: [acme.cert-manager.io]
  resources: [orders, challenges]
  verbs: [delete, deletecollection]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: cert-manager
  name: cert-manager
  labels:
    k8s-app: cert-manager
spec:
  replicas: 1
  # A pod is ready only while it holds the lease, so the former one has to end first.
  strategy:
    # Recreate would also wait for a pod on a dead node, which never ends.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      k8s-app: cert-manager
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: cert-manager
    spec:
      serviceAccountName: cert-manager
      priorityClassName: system-cluster-critical
      enableServiceLinks: false
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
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
      - name: controller
        image: {{.Image "cert-manager" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - controller
        - {{.Image "cert-manager-solver" | printf "--acme-http01-solver-image=%s" | quote}}
{{- if $gateways}}
        - --enable-gateway-api
{{- end}}
        ports:
        - {name: metrics, containerPort: 9402, protocol: TCP}
        - {name: health, containerPort: 9403, protocol: TCP}
        resources:
          requests:
            cpu: 10m
            memory: {{.PerHundred 64}}Mi
          limits:
            memory: {{.PerHundred 512}}Mi
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 5
          timeoutSeconds: 5
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          initialDelaySeconds: 30
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: cert-manager
  name: cert-manager-cainjector
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:cert-manager-cainjector
rules:
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch]
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  verbs: [get, list, watch, patch]
- apiGroups: [apiregistration.k8s.io]
  resources: [apiservices]
  verbs: [get, list, watch, patch]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get, list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:cert-manager-cainjector
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:cert-manager-cainjector
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager-cainjector
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: cert-manager
  name: cert-manager-cainjector
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [cert-manager-cainjector-leader-election]
  verbs: [get, update]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: cert-manager
  name: cert-manager-cainjector
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cert-manager-cainjector
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager-cainjector
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: cert-manager
  name: cert-manager-cainjector
  labels:
    k8s-app: cert-manager-cainjector
spec:
  replicas: 1
  selector:
    matchLabels:
      k8s-app: cert-manager-cainjector
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: cert-manager-cainjector
    spec:
      serviceAccountName: cert-manager-cainjector
      priorityClassName: system-cluster-critical
      enableServiceLinks: false
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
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
      - name: cainjector
        image: {{.Image "cert-manager" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - cainjector
        ports:
        - {name: health, containerPort: 9403, protocol: TCP}
        resources:
          requests:
            cpu: 10m
            memory: {{.PerHundred 64}}Mi
          limits:
            memory: {{.PerHundred 512}}Mi
        readinessProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 5
          timeoutSeconds: 5
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          initialDelaySeconds: 30
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
---
# It checks whether a user may approve a CertificateRequest.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:cert-manager-webhook
rules:
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:cert-manager-webhook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:cert-manager-webhook
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager-webhook
---
# It creates and renews a CA of its own, which cainjector copies into the configurations below.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [cert-manager-webhook-ca]
  verbs: [get, list, watch, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cert-manager-webhook
subjects:
- kind: ServiceAccount
  namespace: cert-manager
  name: cert-manager-webhook
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
  labels:
    k8s-app: cert-manager-webhook
spec:
  replicas: {{.Replicas}}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
  selector:
    matchLabels:
      k8s-app: cert-manager-webhook
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: cert-manager-webhook
    spec:
      serviceAccountName: cert-manager-webhook
      priorityClassName: system-cluster-critical
      enableServiceLinks: false
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            k8s-app: cert-manager-webhook
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: webhook
        image: {{.Image "cert-manager" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - webhook
        - --secure-port=10250
        - --healthz-port=6080
        - --metrics-listen-address=0
        - --dynamic-serving-ca-secret-namespace=cert-manager
        - --dynamic-serving-ca-secret-name=cert-manager-webhook-ca
        - --dynamic-serving-dns-names=cert-manager-webhook.cert-manager.svc
        ports:
        - {name: https, containerPort: 10250, protocol: TCP}
        - {name: health, containerPort: 6080, protocol: TCP}
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
          limits:
            memory: 256Mi
        readinessProbe:
          httpGet: {path: /healthz, port: health}
          periodSeconds: 5
          timeoutSeconds: 5
        livenessProbe:
          httpGet: {path: /livez, port: health}
          initialDelaySeconds: 30
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
spec:
  # With one pod, minAvailable would keep its node from being drained.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      k8s-app: cert-manager-webhook
---
apiVersion: v1
kind: Service
metadata:
  namespace: cert-manager
  name: cert-manager-webhook
spec:
  selector:
    k8s-app: cert-manager-webhook
  ports:
  - name: https
    port: 443
    targetPort: https
    protocol: TCP
---
# The webhooks are the last objects, so they are the first that are deleted. They receive only objects of
# cert-manager, of which muster stores none: while they do not answer, it can still repair or delete them.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: cert-manager-webhook
  annotations:
    cert-manager.io/inject-ca-from-secret: cert-manager/cert-manager-webhook-ca
webhooks:
- name: webhook.cert-manager.io
  rules:
  - apiGroups: [cert-manager.io]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [certificaterequests]
  admissionReviewVersions: [v1]
  failurePolicy: Fail
  sideEffects: None
  timeoutSeconds: 10
  clientConfig:
    service: {namespace: cert-manager, name: cert-manager-webhook, path: /mutate}
---
# The chart lets a label exempt a namespace, in which users could then approve their own requests.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: cert-manager-webhook
  annotations:
    cert-manager.io/inject-ca-from-secret: cert-manager/cert-manager-webhook-ca
webhooks:
- name: webhook.cert-manager.io
  rules:
  - apiGroups: [cert-manager.io, acme.cert-manager.io]
    apiVersions: [v1]
    operations: [CREATE, UPDATE]
    resources: ["*/*"]
  admissionReviewVersions: [v1]
  failurePolicy: Fail
  sideEffects: None
  timeoutSeconds: 10
  clientConfig:
    service: {namespace: cert-manager, name: cert-manager-webhook, path: /validate}
