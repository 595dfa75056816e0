# A CA that signs itself, and a certificate of it for an Ingress and for a Gateway.
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: self}
spec: {selfSigned: {}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: ca}
spec: {isCA: true, commonName: Test CA, secretName: ca, privateKey: {algorithm: ECDSA}, issuerRef: {kind: ClusterIssuer, name: self}}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: ca}
spec: {ca: {secretName: ca}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: plain}
spec: {dnsNames: [plain.example.com], secretName: plain, issuerRef: {name: ca}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations: {cert-manager.io/issuer: ca}
spec:
  tls: [{secretName: ingress, hosts: [ingress.example.com]}]
  rules:
  - host: ingress.example.com
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {number: 80}}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: shop
  annotations: {cert-manager.io/issuer: ca}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, port: 80, protocol: HTTP}
  - {name: https, port: 443, protocol: HTTPS, hostname: gateway.example.com, tls: {certificateRefs: [{name: gateway}]}}
