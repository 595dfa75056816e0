apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api: {serviceAccountIssuers: ["https://tokens.example.org"]}
certificates: {ca: {certificate: ca.crt, key: ca.key}}
exposeMetrics: true
resources: {coredns: {replicas: 3, cpu: 200m, memory: 300Mi}}
dns:
  upstream: [192.0.2.53, "[2001:db8::53]:5353"]
  zones: {corp.example: [10.0.0.2]}
  hosts: {db.corp.example: [10.0.0.7, "2001:db8::7"]}
  configMap: coredns-custom
files:
- {path: /etc/multipath.conf, from: multipath.conf}
- {path: /etc/token, content: "a\n", mode: 0600}
modules: [iscsi_tcp]
dataDirs: {etcd: /data/etcd, containerd: /data/containerd}
containerd:
  dropIns: [devices.toml]
  runtimes: {crun: {binary: /usr/bin/crun}}
images: [images.tar, /srv/shop.tar.gz]
manifests: [namespaces.yaml]
charts:
- {name: flux, namespace: flux-system, archive: flux2.tgz, values: [flux.yaml], manifests: [sync.yaml]}
- {name: web, chart: web, repository: "https://charts.example.org", version: 1.2.3, timeout: 90s}
hosts:
- name: cp-1
  address: 10.0.0.11
  roles: [control-plane, etcd]
  modules: [nvme_tcp]
  containerd: {runtimes: {gvisor: {type: io.containerd.runsc.v1}}}
