#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# A driver that joins the machines that Terraform or OpenTofu has created; see
# `muster help pool-drivers`. Each control plane needs tofu, and a directory that is
# initialized with your backend. Read access to the state is enough. The state needs
# an output with the pool's name:
#
#   output "batch" {
#     value = [for i, m in aws_instance.batch : {
#       name      = m.id
#       addresses = [m.private_ip]
#       hostKey   = tls_private_key.host[i].public_key_openssh
#     }]
#   }
#
# Give each machine its Ed25519 host key with cloud-init's ssh_keys. muster does not
# create these machines, so only the key shows it which machine answers at an address.
set -eu
[ "$1" = list ]
machines=$(tofu -chdir="${STATE_DIR:-/etc/muster-terraform}" output -json "$MUSTER_POOL")
printf '{"external": true, "machines": %s}\n' "$machines"
