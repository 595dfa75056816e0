apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: kube-system
  name: {{quote .Name}}
  labels: {muster/pruned: "true"}
spec:
  selector:
    matchLabels:
      muster/target: {{quote .Program}}
  template:
    metadata:
      labels:
        muster/target: {{quote .Program}}
        {{quote .Label}}: {{quote .Program}}
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
{{- with .Nodes}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: kubernetes.io/hostname
                operator: In
                values:{{range .}}
                - {{quote .}}{{end}}
{{- end}}
      containers:
      - name: idle
        image: {{quote .Image}}
        imagePullPolicy: IfNotPresent
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
