apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api:
  audit: [metadata]
podSecurity:
  enforce: strict
  warn: baseline
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
