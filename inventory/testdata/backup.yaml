apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
etcd: {quota: 2Gi}
backup:
  every: 2h
  keep: 24
  recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  copies:
  - directory: /mnt/backups
  - {sftp: "sftp://backup@nas.example.org:2222/srv/muster", hostKey: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ7q0r0bLmHXZ4PwQ1l8l3g0p8j1pQyK0Z6cXh1m8k2d nas"}
  - {s3: "https://s3.example.org/backups/muster", region: eu-1}
hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]
