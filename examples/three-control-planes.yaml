# The cluster survives the loss of any one machine.
apiVersion: muster/v1
cluster: prod
kubernetes: 1.37.3
prepare: true
ssh: {user: ops}
api:
  vip: 10.0.0.10   # an unused address in the subnet of the control planes
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd], rack: a}
- {name: cp-2, address: 10.0.0.12, roles: [control-plane, etcd], rack: b}
- {name: cp-3, address: 10.0.0.13, roles: [control-plane, etcd], rack: c}
- {name: "w-[1-3]", address: "10.0.0.[21-23]", roles: [worker]}
