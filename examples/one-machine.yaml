# One machine runs everything. Copy its backups elsewhere: see `muster help backup-and-restore`.
apiVersion: muster/v1
cluster: single
kubernetes: 1.37.3
prepare: true
ssh: {user: ops}
hosts:
- {name: node-1, address: 10.0.0.11, roles: [control-plane, etcd, worker]}
