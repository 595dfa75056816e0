apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
podSecurity: {enforce: privileged}
addons:
  network-policies: {enabled: false}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
