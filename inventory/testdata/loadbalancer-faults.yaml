apiVersion: muster/v1
cluster: x
kubernetes: 1.36.3
api: {vip: 192.0.2.10, endpoint: "198.51.100.7:6443"}
addons: [metallb]
loadBalancer:
  addresses:
  - 192.0.2.1-192.0.2.50
  - 192.0.2.40/29
  - 198.51.100.1/24
  - 198.51.100.0/24
  - 10.244.7.1-10.245.0.1
  - 10.96.0.10
  - 192.0.2.9-192.0.2.8
  - "192.0.2.9-2001:db8::9"
  - "2001:db8::a0/124"
  - 127.0.0.0/8
  - all
  - 203.0.113.255
  - 10.0.0.1-10.0.0.
  bgp:
    asn: 0
    peers:
    - {address: 192.0.2.1, asn: 64512}
    - {address: 192.0.2.1, asn: x}
    - {address: "2001:db8::1"}
    - {port: 179}
hosts:
- {name: cp-1, address: 192.0.2.11, roles: [control-plane, etcd]}
