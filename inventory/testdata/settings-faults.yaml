apiVersion: muster/v1
cluster: demo
kubernetes: 1.35.4
sysctl:
  net.ipv4.ip_forward: 0
  net.ipv4.vs.conntrack: 0
  fs.inotify.max_user_watches: 1000
  "vm/max_map_count": 1
  vm.swappiness:
featureGates: {Some-Gate: true, Other: yes}
kubelet:
  maxPodz: 5
  maxPods: 300
  podPidsLimit: many
  cgroupDriver: cgroupfs
  imageMinimumGCAge: 5
  evictionHard: 5%
  defaultPodSysctls: {net.core.somaxconn: 1024}
scheduler:
  leaderElection: {leaderElect: true}
  clientConnection: {kubeconfig: /root/.kube/config, qps: fast}
  profiles: {schedulerName: packed}
arguments:
  kube-apiserver: {--event-ttl: 3h, oidc-issuer-url: "https://login.example.org", etcd-servers: "https://192.0.2.9:2379"}
  kubelet: {max-pods: 10, node-labels: a=b}
  etcd: {quota: 1}
cloudProvider: aws
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}
- {name: db-1, address: 192.0.2.2, roles: [etcd], sysctl: {vm.swappiness: 1}}
