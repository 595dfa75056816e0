apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: Q0E=
    server: https://192.0.2.9:6443
    tls-server-name: kubernetes
  name: demo
contexts:
- context:
    cluster: demo
    namespace: shop
    user: demo
  name: demo
current-context: demo
kind: Config
users:
- name: demo
  user:
    as: auditor
    client-certificate-data: b2xk
    client-key-data: b2xk
