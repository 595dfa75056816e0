---
apiVersion: muster/v1
cluster: grove
kubernetes: 1.37.3
api: {externalIPs: True}
kubelet: {failSwapOn: FALSE}
addons: {local-path: {default: False}}
hosts:
- {name: alder, address: 10.1.0.11, roles: [control-plane, etcd], ssh: &login {user: ops, port: 2202}}
- &w {name: birch, address: 10.1.0.21, roles: [worker], zone: a, ssh: {port: 2203, <<: *login}}
- <<: [{zone: b}, *w]
  name: cedar-[1-2]
  address: 10.1.0.[22-23]
---
