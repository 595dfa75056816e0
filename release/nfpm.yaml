# The deb and rpm packages. package.sh sets the variables, and runs nfpm beside the files.
name: muster
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: The muster project
description: |
  Kubernetes on plain Linux machines, over SSH
  muster installs, upgrades and repairs the clusters that an inventory file
  describes. Their hosts need no internet access.
homepage: https://github.com/muster-project/muster
license: Apache-2.0
recommends: [ca-certificates]
rpm: {buildhost: localhost} # the same on each computer
contents:
- {src: muster, dst: /usr/bin/muster}
- {src: "*.1.gz", dst: /usr/share/man/man1/}
- {src: LICENSE, dst: /usr/share/doc/muster/copyright}
- {src: muster.bash, dst: /usr/share/bash-completion/completions/muster}
- {src: muster.fish, dst: /usr/share/fish/vendor_completions.d/muster.fish}
- {src: muster.zsh, dst: /usr/share/zsh/vendor-completions/_muster, packager: deb}
- {src: muster.zsh, dst: /usr/share/zsh/site-functions/_muster, packager: rpm}
