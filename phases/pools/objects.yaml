apiVersion: v1
kind: Service
metadata: {name: muster-pools, namespace: kube-system}
spec:
  ports: [{name: grpc, port: {{.Port}}}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: muster-pools
  namespace: kube-system
  labels: {kubernetes.io/service-name: muster-pools, endpointslice.kubernetes.io/managed-by: muster}
addressType: {{if (index .Hosts 0).Address.Is4}}IPv4{{else}}IPv6{{end}}
ports: [{name: grpc, port: {{.Port}}, protocol: TCP}]
endpoints:
{{- range .Hosts}}
- {addresses: ["{{.Address}}"], conditions: {ready: true}}
{{- end}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: muster-autoscaler, namespace: kube-system}
data:
  cloud-config: |
    address: muster-pools.kube-system.svc:{{.Port}}
    cert: /etc/muster/tls.crt
    key: /etc/muster/tls.key
    cacert: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
