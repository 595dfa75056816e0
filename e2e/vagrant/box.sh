#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# box.sh FILE builds a box for libvirt from the packages of this computer's Debian release, with
# the stock kernel, AppArmor, and ufw enabled. It needs root.
set -euo pipefail
box=$(realpath "$1")
work=$(mktemp -d "$box.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"
chmod 755 . # apt downloads as another user

cp "$(dpkg --listfiles vagrant | grep /keys/vagrant.pub)" authorized_keys
cat >setup.sh <<'END'
set -eu
useradd --create-home --shell /bin/bash vagrant
install -d -o vagrant -g vagrant -m 700 /home/vagrant/.ssh
install -o vagrant -g vagrant -m 600 /tmp/authorized_keys /home/vagrant/.ssh
echo 'vagrant ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/vagrant
echo 'LABEL=root / ext4 defaults 0 1' >/etc/fstab
echo box >/etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 box\n' >/etc/hosts
printf 'auto lo eth0\niface lo inet loopback\niface eth0 inet dhcp\n' >/etc/network/interfaces

# Each machine needs its own identity, and ufw needs the running kernel.
rm /etc/ssh/ssh_host_* /etc/resolv.conf /tmp/authorized_keys
rm -f /var/lib/dbus/machine-id
: >/etc/machine-id
cat >/etc/systemd/system/first-boot.service <<'UNIT'
[Unit]
ConditionPathExists=!/etc/ssh/ssh_host_ed25519_key
After=ufw.service
Before=ssh.service

[Service]
Type=oneshot
ExecStart=ufw allow 22/tcp
ExecStart=ufw --force enable
ExecStart=ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/ssh_host_ed25519_key

[Install]
WantedBy=multi-user.target
UNIT
systemctl enable first-boot
# What timers write would count as a difference after a reset.
systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer

cat >/tmp/grub.cfg <<'GRUB'
set root=(hd0,msdos1)
linux /vmlinuz root=LABEL=root console=ttyS0 net.ifnames=0 mitigations=off
initrd /initrd.img
boot
GRUB
grub-mkimage --format i386-pc --config /tmp/grub.cfg --prefix / --output /tmp/core.img biosdisk part_msdos ext2 linux boot
cat /usr/lib/grub/i386-pc/boot.img /tmp/core.img >/boot/loader.img
rm /tmp/grub.cfg /tmp/core.img
END

packages=apparmor,dbus,e2fsprogs,grub-pc-bin,ifupdown,iproute2,isc-dhcp-client,libpam-systemd,linux-image-amd64
packages+=,nftables,openssh-server,sudo,systemd-sysv,udev,ufw
# shellcheck disable=SC2016 # for apt and mmdebstrap to expand
apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' 'Created-By: Packages' 'Origin: Debian' 'Component: main' | sort -u |
	mmdebstrap --variant=minbase --include="$packages" --aptopt='Acquire::Check-Valid-Until "false"' \
		--customize-hook='copy-in authorized_keys /tmp' --customize-hook='chroot "$1" sh -c "$(cat setup.sh)"' \
		"$(. /etc/os-release && echo "$VERSION_CODENAME")" tree -
rm -f tree/etc/apt/sources.list

# GRUB goes before the only partition, which begins at 1 MiB. No step mounts anything.
cp tree/boot/loader.img disk
truncate --size 16G disk
echo 'start=1MiB, bootable' | sfdisk --quiet disk
mkfs.ext4 -q -L root -E offset=$((1 << 20)) -d tree disk $(((16 << 10) - 1))M
qemu-img convert -O qcow2 disk box.img
echo '{"provider": "libvirt", "format": "qcow2", "virtual_size": 16}' >metadata.json
tar -cf "$box" metadata.json box.img
