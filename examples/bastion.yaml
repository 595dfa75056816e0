# muster reaches the machines through a jump host. kubectl needs a tunnel:
#   ssh -N -L 6443:10.0.0.11:6443 ops@jump.example.org
#   kubectl --server https://127.0.0.1:6443 --tls-server-name kubernetes get nodes
apiVersion: muster/v1
cluster: private
kubernetes: 1.37.3
prepare: true
ssh:
  user: ops
  bastion: ops@jump.example.org
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}
- {name: w-1, address: 10.0.0.21, roles: [worker]}
