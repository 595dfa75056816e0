apiVersion: muster/v1
cluster: full
kubernetes: 1.36.0
network:
  pods: [10.244.0.0/16, 'fd00:244::/56']
  services: [10.96.0.0/16, 'fd00:96::/112']
  domain: corp.example
  cni: flannel
  backend: vxlan
  encapsulation: always
  proxy: muster
shim: muster
api:
  endpoint: 127.0.0.1:16443
  names: ['*.lb.corp.example', 192.0.2.9, api.corp.example]
  externalIPs: true
  audit: metadata
backup:
  every: 6h0m0s
  keep: 8
podEvictionTimeout: 5m0s
certificates:
  validity: 8760h0m0s
hosts:
  - name: cp
    address: [10.0.0.1, '2001:db8::1']
    roles: [control-plane]
    ssh:
      user: ops
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      firstContact: accept-new
  - name: e1
    address: [10.0.0.2, '2001:db8::2']
    roles: [etcd]
    ssh:
      user: ops
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      firstContact: accept-new
  - name: e2
    address: [10.0.0.3, '2001:db8::3']
    roles: [etcd]
    ssh:
      user: ops
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      firstContact: accept-new
  - name: e3
    address: [10.0.0.4, '2001:db8::4']
    roles: [etcd]
    ssh:
      user: ops
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      firstContact: accept-new
  - name: w.1
    address: [10.0.0.21, '2001:db8::21']
    roles: [worker]
    labels:
      example.org/empty: ""
      gpu: "true"
      node-role.kubernetes.io/ingress: ""
      node.kubernetes.io/pool: x
    ssh:
      user: root
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      hostKey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0pnw8TmzW2wvGDsjw4o2n6/Ye3OoCVO6bHfLb/xSYK
      firstContact: accept-new
      bastion:
        host: jump
        keys: [~/.ssh/jump]
        agent: true
        knownHosts: [/etc/muster/known_hosts]
        firstContact: accept-new
        bastion:
          host: outer
          port: 2022
          keys: [~/.ssh/jump]
          agent: true
          knownHosts: [/etc/muster/known_hosts]
          firstContact: accept-new
  - name: w.2
    address: [10.0.0.22, '2001:db8::22']
    roles: [worker]
    labels:
      example.org/empty: ""
      gpu: "true"
      node-role.kubernetes.io/ingress: ""
      node.kubernetes.io/pool: x
    taints:
      - key: a
        effect: NoExecute
      - key: dedicated
        value: gpu
        effect: NoSchedule
    ssh:
      user: ops
      keys: [~/.ssh/a, /keys/b]
      agent: false
      knownHosts: [/etc/muster/known_hosts]
      firstContact: accept-new
      bastion:
        host: b
        keys: [~/.ssh/a, /keys/b]
        agent: false
        knownHosts: [/etc/muster/known_hosts]
        firstContact: accept-new
        bastion:
          host: 2001:db8::1
          port: 2022
          user: a
          keys: [~/.ssh/a, /keys/b]
          agent: false
          knownHosts: [/etc/muster/known_hosts]
          firstContact: accept-new
