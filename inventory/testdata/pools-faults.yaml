apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
ssh: {user: ops, key: ~/.ssh/id_ed25519}
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}
pools:
- {name: a}
- {name: a, min: 3, max: 2, subnet: 10.96.0.0/24, driver: d, ssh: {key: ~/.ssh/id_ed25519}}
- {name: b, max: 3, subnet: 10.0.0.0/24, ssh: {key: k}, machines: [{address: 10.0.0.11}, {address: 10.0.1.1}]}
- {name: c, min: -1, max: 1000, subnet: "fd00::/64", driver: d, ssh: {key: k}, capacity: {cpu: 2, memory: 4GB}, kubelet: {providerID: x}}
- batch
