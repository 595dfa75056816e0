#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# ufw with the one rule that every server has, and a swap file.
set -eu
# ufw needs the machine's own kernel, so it is enabled at the first boot.
cat >/etc/systemd/system/lab-ufw.service <<'END'
[Unit]
ConditionPathExists=!/var/lib/muster-lab/ufw
After=ufw.service
Before=ssh.service

[Service]
Type=oneshot
ExecStart=ufw allow 22/tcp
ExecStart=ufw --force enable
ExecStart=touch /var/lib/muster-lab/ufw

[Install]
WantedBy=multi-user.target
END
# A swap file may have no holes, which it would get in the image.
cat >/etc/systemd/system/lab-swap.service <<'END'
[Unit]
DefaultDependencies=no
ConditionPathExists=!/swap.img
After=systemd-remount-fs.service
Before=swap.img.swap

[Service]
Type=oneshot
ExecStart=mkswap --file --size 128M /swap.img

[Install]
RequiredBy=swap.img.swap
END
echo '/swap.img none swap sw 0 0' >>/etc/fstab
systemctl enable lab-ufw lab-swap ufw systemd-networkd systemd-resolved
