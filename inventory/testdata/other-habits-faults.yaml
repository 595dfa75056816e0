apiVersion: muster/v1
cluster: grove
kubernetes: 1.37.3
ssh: {password: example, sudo: true, sudoPassword: example, agent: yes}
hosts:
- {name: alder, address: alder.grove.test, roles: [control-plane, etcd], become: true}
- {name: birch, address: ops@10.1.0.21, roles: [worker]}
