apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
addons:
  metrics-server: {replicas: 3}
  local-path:
    directories: [data, /, /data/../etc]
    defualt: maybe
  ingress: {nodeSelector: [edge, "a b=c"]}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}
