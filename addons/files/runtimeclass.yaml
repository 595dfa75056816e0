apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: {{quote .Name}}
  labels: {muster/pruned: "true"}
handler: {{quote .Name}}
scheduling:
  nodeSelector:
    {{quote .Label}}: "true"
