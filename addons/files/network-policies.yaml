apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: kube-network-policies
  labels:
    k8s-app: kube-network-policies
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:kube-network-policies
rules:
- apiGroups: [""]
  resources: [pods, namespaces]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:kube-network-policies
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:kube-network-policies
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: kube-network-policies
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: kube-system
  name: kube-network-policies
  labels:
    k8s-app: kube-network-policies
spec:
  selector:
    matchLabels:
      k8s-app: kube-network-policies
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        k8s-app: kube-network-policies
    spec:
      serviceAccountName: kube-network-policies
      # Without it, pods with policies get no new connections: it is evicted last.
      priorityClassName: system-node-critical
      hostNetwork: true
      dnsPolicy: Default
      terminationGracePeriodSeconds: 5
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      securityContext:
        # SELinux lets no other type use the host's files.
        seLinuxOptions:
          type: spc_t
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: kube-network-policies
        image: {{.Image "kube-network-policies" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --node=$(NODE_NAME)
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        # It requests nothing, as it would otherwise preempt pods on a full node. Once there is a policy,
        # it has the labels and addresses of all pods twice, 2 KiB each, of at most 110 for each host.
        resources:
          requests:
            cpu: "0"
            memory: "0"
          limits:
            memory: {{.PerHundred 200}}Mi
        startupProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 10261
          periodSeconds: 1
          failureThreshold: 300
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: 10261
          periodSeconds: 5
          timeoutSeconds: 5
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 10261
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 5
        # Root, as only root can read the files of the container runtime.
        securityContext:
          runAsUser: 0
          runAsGroup: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
            add: [NET_ADMIN]
        volumeMounts:
        - name: results
          mountPath: /var/lib/cni/results
          readOnly: true
        - name: netns
          mountPath: /run/netns
          readOnly: true
      volumes:
      - name: results
        hostPath:
          path: /var/lib/cni/results
          type: DirectoryOrCreate
      - name: netns
        hostPath:
          path: /run/netns
          type: DirectoryOrCreate
