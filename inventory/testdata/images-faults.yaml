apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
images:
- images.tar
- images.tar
- nginx:1.29
- https://example.org/images.tar
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}
