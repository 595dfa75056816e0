apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
shareBundle: always
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
