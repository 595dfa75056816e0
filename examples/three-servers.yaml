# Three servers that do everything. The API and the application each keep one address when a server fails.
apiVersion: muster/v1
cluster: shop
kubernetes: 1.37.3
prepare: true
ssh: {user: ops}
api:
  vip: 10.0.0.10   # this and the next are unused addresses in the subnet of the servers
loadBalancer:
  addresses: [10.0.0.20]
addons:
  local-path: {}   # volumes on the servers' disks, each with backups on another server
manifests: [shop]
hosts:
- {name: "server-[1-3]", address: "10.0.0.[11-13]", roles: [control-plane, etcd, worker]}
