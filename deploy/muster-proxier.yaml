# muster-proxier on a cluster that somebody else made, such as kubeadm: see
# docs/components.md for the steps. It reads kube-proxy's own
# configuration from a copy of its ConfigMap.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: muster-proxier
  namespace: kube-system
---
# The role is Kubernetes' own for service proxies: Services, EndpointSlices,
# ServiceCIDRs and Nodes to read, Events to write.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:proxier
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:node-proxier
subjects:
- kind: ServiceAccount
  name: muster-proxier
  namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: muster-proxier
  namespace: kube-system
  labels:
    app.kubernetes.io/name: muster-proxier
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: muster-proxier
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        app.kubernetes.io/name: muster-proxier
    spec:
      serviceAccountName: muster-proxier
      priorityClassName: system-node-critical
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      # What is in the kernel goes on working without the process.
      terminationGracePeriodSeconds: 5
      containers:
      - name: proxier
        image: muster.local/muster-proxier-image:0.1.0-dev.4
        # There is no registry of that name: the image is imported on each node.
        imagePullPolicy: IfNotPresent
        args:
        - --config=/var/lib/kube-proxy/config.conf
        - --hostname-override=$(NODE_NAME)
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: GOMEMLIMIT
          value: 450MiB
        # Both are the ports of kube-proxy, and its answers while it runs still.
        livenessProbe:
          httpGet:
            path: /livez
            port: 10256
          initialDelaySeconds: 30
          periodSeconds: 30
          failureThreshold: 4
        readinessProbe:
          httpGet:
            path: /healthz
            port: 10256
          periodSeconds: 10
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
          limits:
            memory: 1Gi
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          seccompProfile:
            type: RuntimeDefault
          # IPVS, nftables, routes and the sysctls of the network.
          capabilities:
            drop:
            - ALL
            add:
            - NET_ADMIN
        volumeMounts:
        - name: config
          mountPath: /var/lib/kube-proxy
          readOnly: true
        - name: state
          mountPath: /run/muster/proxier
        # A container has /proc/sys read-only; this is its part for networks.
        - name: sysctls
          mountPath: /host/proc/sys/net
      volumes:
      - name: config
        configMap:
          name: muster-proxier
      - name: state
        hostPath:
          path: /run/muster/proxier
          type: DirectoryOrCreate
      - name: sysctls
        hostPath:
          path: /proc/sys/net
          type: Directory
