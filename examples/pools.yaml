# Workers that the cluster creates on a libvirt host, and spare ones that it borrows.
# Create the key first: ssh-keygen -t ed25519 -N '' -f pool-key
apiVersion: muster/v1
cluster: demo
kubernetes: 1.37.3
prepare: true
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd], packages: [virtinst, libvirt-clients, xorriso]}
- {name: w-1, address: 10.0.0.21, roles: [worker]}
pools:
- name: batch
  max: 10
  subnet: 10.0.8.0/24
  driver: pools/libvirt.sh
  capacity: {cpu: 2, memory: 4Gi, disk: 40Gi}
  ssh: {key: pool-key, firstContact: accept-new} # libvirt.sh lists no host keys, so each machine has to show its user data
- name: metal
  max: 2
  subnet: 10.0.9.0/28
  machines: [{address: 10.0.9.1}, {address: 10.0.9.2}]
  ssh: {key: pool-key, firstContact: accept-new}
