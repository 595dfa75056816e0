#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs last in each system that QEMU boots, with Debian's own kernel.
set -eu
mv /boot/vmlinuz-* /boot/vmlinuz
mv /boot/initrd.img-* /boot/initrd
# The seed and the interface get the names that they have in User Mode Linux.
cat >/boot/init <<'END'
#!/bin/sh
ln -s vdb /dev/ubdb
ip link set eth0 name vec0
exec /usr/sbin/muster-lab-init "$@"
END
chmod 0755 /boot/init
