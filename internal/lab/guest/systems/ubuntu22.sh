#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Ubuntu 22.04 has nft 1.0.2, Debian 11 has 0.9.8. That of a newer Debian runs
# with its own libraries.
set -eu
cat >/usr/sbin/nft <<'END'
#!/bin/sh
root=/usr/lib/newer
libraries=$root/lib/x86_64-linux-gnu:$root/usr/lib/x86_64-linux-gnu
exec $root/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 --library-path $libraries $root/usr/sbin/nft "$@"
END
nft --version
