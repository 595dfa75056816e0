# SPDX-License-Identifier: Apache-2.0
# Calico 3.28.5, without BIRD and the eBPF data plane, which are not in its module.
. "$(dirname "$0")/image.sh"
download github.com/projectcalico/calico@v1.11.0-cni-plugin.0.20250813170300-a0db560f0520
root conntrack,debianutils,runit

# The module lacks ./api, which is published on its own.
install -m 0644 source/go.mod source/go.sum .
go mod edit -replace github.com/projectcalico/api=github.com/projectcalico/api@v0.0.0-20240708202104-e3f70b269c2c
go -C source build -trimpath -mod=mod -modfile "$PWD/go.mod" -ldflags '-s -w' -o "$PWD/bin/" \
	./node/cmd/calico-node ./node/cmd/mountns ./cni-plugin/cmd/... ./kube-controllers/cmd/...

mkdir -p root/opt/cni/bin root/status
mv bin/calico bin/install root/opt/cni/bin
ln root/opt/cni/bin/calico root/opt/cni/bin/calico-ipam
mv bin/* root/usr/bin
ln -s which.debianutils root/usr/bin/which
rm -rf root/etc/service
cp -r source/node/filesystem/etc root
install source/node/filesystem/sbin/* root/usr/sbin
chmod -R 0755 root/etc/rc.local root/etc/service
images cni=/opt/cni/bin/install node=start_runit kube-controllers=kube-controllers
