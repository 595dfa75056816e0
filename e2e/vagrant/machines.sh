#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# machines.sh MUSTER INVENTORY starts the machines of the Vagrantfile, and writes their inventory.
# An inventory that exists is kept: it may have been edited.
set -euo pipefail
muster=$1 inventory=$2
command -v vagrant >/dev/null || {
	echo 'vagrant is not installed: install it, and vagrant-libvirt or VirtualBox' >&2
	exit 1
}
export VAGRANT_CWD=${0%/*}
if [ -t 1 ]; then vagrant up; else vagrant --no-tty up; fi # a log would get each step of its progress bars
if [ -e "$inventory" ]; then
	echo "using $inventory: delete it if the machines have changed" >&2
else
	vagrant ssh-config | "$muster" inventory import --file "$inventory" -
fi
