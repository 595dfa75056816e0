#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# sudo-rs and uutils replace sudo and GNU's coreutils, as in Ubuntu 25.10.
set -eu
ln -sf /usr/lib/cargo/bin/sudo /usr/bin/sudo
for program in /usr/lib/cargo/bin/coreutils/*; do
	if [ -e "/usr/bin/${program##*/}" ] && [ "${program##*/}" != hostname ]; then
		ln -sf "$program" "/usr/bin/${program##*/}"
	fi
done
