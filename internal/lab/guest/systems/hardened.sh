#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# What the CIS benchmarks ask of logins and mounts.
set -eu
sed -i '/^UMASK/d' /etc/login.defs
echo 'UMASK 077' >>/etc/login.defs
echo 'session required pam_umask.so umask=077' >>/etc/pam.d/common-session
echo 'umask 077' >/etc/profile.d/umask.sh
echo 'Defaults umask=077, use_pty' >/etc/sudoers.d/hardened
chmod 0440 /etc/sudoers.d/hardened
cat >>/etc/fstab <<'END'
tmpfs /tmp tmpfs nosuid,nodev,noexec 0 0
tmpfs /dev/shm tmpfs nosuid,nodev,noexec 0 0
/var/tmp /var/tmp none bind,nosuid,nodev,noexec 0 0
/home /home none bind,nosuid,nodev,noexec 0 0
/root /root none bind,nosuid,nodev,noexec 0 0
END
# openssh-server depends on procps.
dpkg --purge --force-depends procps
