#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A driver for libvirt; see `muster help pool-drivers`. Root on each control plane needs
# virsh, virt-install, xorriso, and access to the URI below. The image has to be a cloud image
# with cloud-init. The network needs libvirt's DHCP server, and <forward mode="route"/> with a
# route to it from the cluster's hosts: these cannot reach a machine behind the NAT of "default".
set -eu
export LIBVIRT_DEFAULT_URI="${LIBVIRT_DEFAULT_URI:-qemu+ssh://root@hypervisor.example.org/system}"
image=/var/lib/libvirt/images/debian-13-genericcloud-amd64.qcow2
storage=default
network=muster

# An assignment fails with virsh. In a pipe, its failure would look like an empty list.
domains=$(virsh list --all --name)
running=$(virsh list --name)
prefix=$MUSTER_CLUSTER.$MUSTER_POOL.
domain=$prefix${2:-}

among() { printf '%s\n' "$2" | grep -qxF "$1"; }

delete_disks() {
  volumes=$(virsh vol-list "$storage")
  for volume in "$domain.qcow2" "$domain.seed"; do
    if printf '%s\n' "$volumes" | grep -qF " $volume "; then
      virsh vol-delete "$volume" --pool "$storage"
    fi
  done
}

case $1 in
create)
  among "$domain" "$domains" && exit
  seed=$(mktemp -d)
  trap 'rm -r "$seed"' EXIT
  cat >"$seed/user-data"
  echo "instance-id: $domain" >"$seed/meta-data"
  xorrisofs -quiet -volid cidata -rock -output "$seed/iso" "$seed/user-data" "$seed/meta-data"
  delete_disks # of an attempt that was interrupted
  virsh vol-create-as "$storage" "$domain.qcow2" 40G --format qcow2 --backing-vol "$image" --backing-vol-format qcow2
  virsh vol-create-as "$storage" "$domain.seed" "$(wc -c <"$seed/iso")" --format raw
  virsh vol-upload "$domain.seed" "$seed/iso" --pool "$storage"
  # The option --cloud-init would attach a SATA drive, for which a cloud kernel has no driver,
  # and turn the machine off at its first reboot.
  virt-install --name "$domain" --vcpus 2 --memory 4096 --osinfo linux2022 --import --autostart --noautoconsole \
    --disk "vol=$storage/$domain.qcow2" --disk "vol=$storage/$domain.seed,device=disk,format=raw,readonly=on" --network "network=$network"
  ;;
delete)
  if among "$domain" "$running"; then
    virsh destroy "$domain"
  fi
  delete_disks
  if among "$domain" "$domains"; then
    virsh undefine "$domain"
  fi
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
