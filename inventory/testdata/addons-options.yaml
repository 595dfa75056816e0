apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
addons:
  ingress: {httpsOnly: true}
  metrics-server:
  local-path: {directories: [/data/a, /data/b], default: false}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}
