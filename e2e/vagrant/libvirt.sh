#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# libvirt.sh DIRECTORY COMMAND... runs a command beside a libvirt of its own, which keeps its files and
# Vagrant's in the directory. Its machines, networks and processes are in namespaces that end with the
# command: a libvirt of this computer is not touched. It needs root.
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$@"
dir=$(realpath "$1")
shift

ip link set lo up
mount -t sysfs sysfs /sys # libvirt looks for its interfaces there
mount -t tmpfs tmpfs /run
for place in etc var/cache var/lib var/log; do
	mkdir -p "$dir/$place"
	mount --bind "$dir/$place" "/$place/libvirt"
done
mkdir -p /var/lib/libvirt/images
cat >/etc/libvirt/qemu.conf <<'END'
user = "root"
group = "root"
security_driver = "none"
remember_owner = 0
namespaces = []
cgroup_controllers = []
stdio_handler = "file"
END
echo 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
libvirtd --daemon

export VAGRANT_HOME=$dir/home VAGRANT_DOTFILE_PATH=$dir/machines VAGRANT_DEFAULT_PROVIDER=libvirt VAGRANT_CHECKPOINT_DISABLE=1
"$@" # this shell stays, as the first process has to reap orphans
