apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
addons: {cert-manager: {gatewayAPI: true, enabled: false}, logs: {retention: 7d}, registry: {size: 5Gi}}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
