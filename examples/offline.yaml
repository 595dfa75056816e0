# No machine has internet access. Carry muster and a packed bundle to the site
# (`muster help bundle-guide`), and run `muster init --bundle FILE`. Then load your
# own images into the cluster's registry with `muster images push`. Images that the
# first `init` needs go into an archive: see `muster images save --help`.
apiVersion: muster/v1
cluster: island
kubernetes: 1.37.3
ssh: {user: ops}
addons: [local-path, registry]
registries:
  only: [registry.muster.local]   # a pull from any other fails at once
hosts:
- {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd]}
- {name: w-1, address: 10.0.0.21, roles: [worker]}
