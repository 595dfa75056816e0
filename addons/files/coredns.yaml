apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: kube-system
  name: coredns
  labels:
    k8s-app: kube-dns
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: system:coredns
rules:
- apiGroups: [""]
  resources: [services, pods, namespaces]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: system:coredns
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:coredns
subjects:
- kind: ServiceAccount
  namespace: kube-system
  name: coredns
---
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: kube-system
  name: coredns
  labels:
    k8s-app: kube-dns
data:
  Corefile: |
    .:53 {
        errors
        health {
            # Answers go on while proxiers learn that this pod is leaving.
            lameduck 5s
        }
        ready
        kubernetes {{.Domain}} in-addr.arpa ip6.arpa {
            pods verified
            fallthrough in-addr.arpa ip6.arpa
            ttl 30
        }
        prometheus :9153
{{- with .DNS.Hosts}}
        hosts /dev/null {
{{- range $name, $addresses := .}}{{range $addresses}}
            {{.}} {{$name}}
{{- end}}{{end}}
            ttl 30
            fallthrough
        }
{{- end}}
{{- range .Zones}}
        forward {{.}}{{range index $.DNS.Zones .}} {{.}}{{end}}
{{- end}}
{{- if .DNS.ConfigMap}}
        import /etc/coredns-custom/*.override
{{- end}}
{{- with .DNS.Upstream}}
        forward .{{range .}} {{.}}{{end}} {
{{- else}}
        # The pod's resolv.conf is its host's (dnsPolicy Default). On a host that
        # has no resolver, forward would refuse to start without an upstream: the
        # second one is this pod's own discard port, which refuses at once, and
        # is only asked when there is no other.
        forward . /etc/resolv.conf 127.0.0.1:9 {
{{- end}}
            policy sequential
            max_concurrent 1000
        }
        cache 30 {
            disable success {{.Domain}}
            disable denial {{.Domain}}
        }
        loop
        reload
        loadbalance
    }
{{- if .DNS.ConfigMap}}
    import /etc/coredns-custom/*.server
  empty: "# CoreDNS logs each reload whose imports match no file."
{{- end}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: kube-system
  name: coredns
  labels:
    k8s-app: kube-dns
    app.kubernetes.io/version: {{quote .Version}}
spec:
  replicas: {{.Replicas}}
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  selector:
    matchLabels:
      k8s-app: kube-dns
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
{{- with .DNSChecksum}}
        muster/dns: {{quote .}}
{{- end}}
      labels:
        k8s-app: kube-dns
    spec:
      serviceAccountName: coredns
      priorityClassName: system-cluster-critical
      dnsPolicy: Default
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      # Cloud controller managers may need DNS before they initialize a node.
      - key: node.cloudprovider.kubernetes.io/uninitialized
        effect: NoSchedule
      # On workers if possible: nothing could take the replica of a control plane
      # that is cut off out of the Service.
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions:
              - key: node-role.kubernetes.io/control-plane
                operator: DoesNotExist
      # Always on different hosts. A single host is its own minimum, so all may
      # run there; hosts that are tainted (not ready, cordoned) do not count.
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            k8s-app: kube-dns
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
        # Instead of the capability NET_BIND_SERVICE, which a container that is
        # not root does not get in effect.
        sysctls:
        - name: net.ipv4.ip_unprivileged_port_start
          value: "53"
      containers:
      - name: coredns
        image: {{quote .Image}}
        imagePullPolicy: IfNotPresent
        args: [-conf, /etc/coredns/Corefile]
        ports:
        - name: dns
          containerPort: 53
          protocol: UDP
        - name: dns-tcp
          containerPort: 53
          protocol: TCP
        - name: metrics
          containerPort: 9153
          protocol: TCP
        resources:
          requests:
            cpu: 100m
            memory: 70Mi
          limits:
            memory: {{.MemoryMiB}}Mi
        readinessProbe:
          httpGet:
            path: /ready
            port: 8181
          periodSeconds: 1
          failureThreshold: 3
        livenessProbe:
          httpGet:
            path: /health
            port: 8080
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
          mountPath: /etc/coredns
          readOnly: true
{{- if .DNS.ConfigMap}}
        - name: custom
          mountPath: /etc/coredns-custom
          readOnly: true
{{- end}}
      volumes:
{{- with .DNS.ConfigMap}}
      - name: custom
        projected:
          sources:
          - configMap:
              name: coredns
              optional: true
              items: [{key: empty, path: muster.server}, {key: empty, path: muster.override}]
          - configMap:
              name: {{quote .}}
              optional: true
{{- end}}
      - name: config
        configMap:
          name: coredns
          items:
          - key: Corefile
            path: Corefile
---
apiVersion: v1
kind: Service
metadata:
  namespace: kube-system
  # The name that tools look for, whatever answers.
  name: kube-dns
  labels:
    k8s-app: kube-dns
    kubernetes.io/cluster-service: "true"
    kubernetes.io/name: CoreDNS
  annotations:
    prometheus.io/port: "9153"
    prometheus.io/scrape: "true"
spec:
  clusterIP: {{quote (index .ClusterIPs 0).String}}
  clusterIPs:{{range .ClusterIPs}}
  - {{quote .String}}{{end}}
  ipFamilyPolicy: {{if gt (len .ClusterIPs) 1}}PreferDualStack{{else}}SingleStack{{end}}
  # A lookup sends two queries. In turn, one of them would go to the replica of a
  # node that has died, and each lookup would wait five seconds for it.
  trafficDistribution: PreferSameNode
  selector:
    k8s-app: kube-dns
  ports:
  - name: dns
    port: 53
    targetPort: dns
    protocol: UDP
  - name: dns-tcp
    port: 53
    targetPort: dns-tcp
    protocol: TCP
  - name: metrics
    port: 9153
    targetPort: metrics
    protocol: TCP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  namespace: kube-system
  name: coredns
  labels:
    k8s-app: kube-dns
spec:
  minAvailable: 1
  # A pod that does not answer protects nothing by staying.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      k8s-app: kube-dns
