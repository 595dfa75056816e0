#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs before each system's own script, in its root: creates the login.
set -eu
useradd --create-home --shell /bin/bash --uid 1000 "$LAB_USER"
# The seed adds the key. sshd accepts one that root owns.
install -d -m 0755 /etc/ssh/authorized_keys
echo 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/authorized_keys/%u' >/etc/ssh/sshd_config.d/lab-user.conf
if [ -n "$LAB_PASSWORD" ]; then
	echo "$LAB_USER:$LAB_PASSWORD" | chpasswd
	echo "$LAB_USER ALL=(ALL:ALL) ALL" >/etc/sudoers.d/lab
else
	echo "$LAB_USER ALL=(ALL:ALL) NOPASSWD: ALL" >/etc/sudoers.d/lab
fi
chmod 0440 /etc/sudoers.d/lab
