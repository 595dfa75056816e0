apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
addons:
  monitoring:
    retention: 2 weeks
    size: 10
    storageClass: Ceph/Fast
    mail: [ops]
    mailServer: smtp.example.org
    webhook: alerts.example.org
    watchdog: https://me:secret@example.org/
    ca: |
      -----BEGIN PRIVATE KEY-----
      c2VjcmV0
      -----END PRIVATE KEY-----
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
