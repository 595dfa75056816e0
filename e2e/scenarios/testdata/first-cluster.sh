cat >muster.yaml <<'END'
apiVersion: muster/v1
cluster: demo
kubernetes: 1.37.3
ssh: {user: root}
hosts:
- {name: cp-1, address: 10.77.0.11, roles: [control-plane, etcd]}
- {name: w-1,  address: 10.77.0.21, roles: [worker]}
- {name: w-2,  address: 10.77.0.22, roles: [worker]}
addons:
  ingress: {}
END
muster ssh-setup
muster check
muster init
muster bundle extract kubectl --to ~/.local/bin
export PATH=~/.local/bin:$PATH
kubectl config use-context demo
kubectl get nodes
muster status
muster sample
kubectl create ingress hello --rule 'hello.example.org/*=hello:80'
curl -fsS --retry 8 --retry-all-errors --header 'Host: hello.example.org' http://10.77.0.21/hostname
