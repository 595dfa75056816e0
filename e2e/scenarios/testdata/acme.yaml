# The name acme.default.svc.cluster.local has the address of w-1, where the ingress runs.
apiVersion: v1
kind: Service
metadata: {name: acme}
spec: {clusterIP: None, ports: [{name: http, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: acme
  labels: {kubernetes.io/service-name: acme}
addressType: IPv4
ports: [{name: http, port: 80}]
endpoints: [{addresses: [10.77.0.21], conditions: {ready: true}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: acme
  annotations: {cert-manager.io/cluster-issuer: pebble}
spec:
  tls: [{secretName: acme, hosts: [acme.default.svc.cluster.local]}]
  rules:
  - host: acme.default.svc.cluster.local
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {number: 80}}}}]}
