#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Turns packages that were only unpacked, below $1, into the root of the test
# images, with the programs of $2 and files of Kubernetes' source tree $3. Writes
# the second layers of images to $2/NAME.tar. It follows the Dockerfiles in
# $3/test/images.
set -e
images=$3/test/images
# Scripts of the packages would create these links.
ln -sf nc.openbsd "$1/usr/bin/nc"
ln -sf busybox "$1/usr/bin/sh"
# It leaves names that other packages have taken, and reports each.
chroot "$1" /usr/bin/busybox --install -s /usr/bin 2>/dev/null || true
mkdir -p "$1/uploads" "$1/etc" "$1/root" "$1/tmp" "$1/var/tmp" "$1/usr/local/bin"
chmod 1777 "$1/tmp" "$1/var/tmp"
printf 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n' >"$1/etc/passwd"
printf 'root:x:0:\nnobody:x:65534:\n' >"$1/etc/group"
# A spec that runs /bin/sh expects an error message of busybox. Those that run sh
# expect variables such as data-1 to be passed on, which Debian's busybox and dash drop.
ln -s /usr/bin/bash "$1/usr/local/bin/sh"
# Specs expect one attempt, as busybox's wget makes. GNU's 20 take four minutes.
echo 'tries = 1' >"$1/etc/wgetrc"

install -m 755 "$2/agnhost" "$2/coredns" "$2/regression-issue-74839" "$2/sample-apiserver" "$1/"
ln -s agnhost "$1/agnhost-2"
install -m 644 "$images/agnhost/porter/localhost.crt" "$images/agnhost/porter/localhost.key" "$1/"
install -m 755 "$2/etcd" "$1/usr/local/bin/"
install -m 6755 "$2/nnp" "$1/usr/local/bin/"
cc -Os -static -s -o "$1/pause" "$3/build/pause/linux/pause.c"

for name in kitten nautilus; do
	install -D -m 644 -t "$2/$name" "$images/$name/html/"*
done
# The spec of image volumes recognizes the image by these words in this file.
mkdir "$2/kitten/etc"
echo 'NAME="Debian in place of Alpine Linux"' >"$2/kitten/etc/os-release"
for name in kitten nautilus; do
	(cd "$2/$name" && tar -cf "../$name.tar" -- *)
done
