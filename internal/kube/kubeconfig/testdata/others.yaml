# my clusters
apiVersion: v1
clusters:
# the old one
- cluster:
    certificate-authority: /etc/old/ca.crt
    server: https://old.example:6443 # over the VPN
  name: old
contexts:
- context:
    cluster: old
    namespace: shop
    user: me
  name: old
current-context: old
kind: Config
preferences:
  colors: true
users:
- name: me
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      args: [token, --cluster, old]
      command: login
      interactiveMode: Never
x-company: {team: shop}
# the end
