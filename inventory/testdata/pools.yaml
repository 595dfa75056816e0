apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
ssh: {user: ops, key: ~/.ssh/id_ed25519}
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}
pools:
- name: spare
  min: 1
  max: 2
  subnet: 10.0.0.0/24
  ssh: {key: pool-key, firstContact: accept-new}
  machines:
  - {address: 10.0.0.31, hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA}
  - {address: 10.0.0.32}
- name: batch
  max: 40
  subnet: 10.0.8.0/22
  driver: machines.sh
  arch: arm64
  capacity: {cpu: 8, memory: 32Gi, disk: 100Gi}
  replaceAfter: 5m
  ssh: {key: pool-key}
  zone: a
  labels: {tier: batch}
  taints: ["batch:NoSchedule"]
  kubelet: {maxPods: 50}
  packages: [open-iscsi]
