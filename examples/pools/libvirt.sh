#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A driver for libvirt; see `muster help pool-drivers`. Root on each control plane needs
# virsh, virt-install, and access to the URI below. The network has to be one whose DHCP
# server is libvirt's, and the image a cloud image with cloud-init.
set -eu
export LIBVIRT_DEFAULT_URI="${LIBVIRT_DEFAULT_URI:-qemu+ssh://root@hypervisor.example.org/system}"
image=/var/lib/libvirt/images/debian-13-genericcloud-amd64.qcow2
network=default

# An assignment fails with virsh. In a pipe, its failure would look like an empty list.
domains=$(virsh list --all --name)
running=$(virsh list --name)
prefix=$MUSTER_CLUSTER.$MUSTER_POOL.
domain=$prefix${2:-}

among() { printf '%s\n' "$2" | grep -qxF "$1"; }

case $1 in
create)
  among "$domain" "$domains" && exit
  data=$(mktemp)
  trap 'rm "$data"' EXIT
  cat >"$data"
  virt-install --name "$domain" --vcpus 2 --memory 4096 --osinfo linux2022 --import --autostart --noautoconsole \
    --disk "size=40,backing_store=$image" --network "network=$network" --cloud-init "user-data=$data,disable=on"
  ;;
delete)
  among "$domain" "$domains" || exit 0
  if among "$domain" "$running"; then
    virsh destroy "$domain"
  fi
  virsh undefine "$domain" --remove-all-storage
  ;;
list)
  machines=
  for domain in $domains; do
    name=${domain#"$prefix"}
    [ "$name" != "$domain" ] || continue
    address=
    if among "$domain" "$running"; then
      address=$(virsh domifaddr "$domain" | sed -n 's|.* ipv4  *\([0-9.]*\)/.*|"\1"|p' | head -n 1)
    fi
    machines="$machines${machines:+, }{\"name\": \"$name\", \"addresses\": [$address]}"
  done
  echo "{\"machines\": [$machines]}"
  ;;
esac
