# SPDX-License-Identifier: Apache-2.0
# Cilium without Envoy, which is not in its module. ./compiler is a root with clang.
. "$(dirname "$0")/image.sh"
version=1.20.5
download github.com/cilium/cilium@v$version
root clang-19
mkdir -p root/var/lib/cilium
cp -r source/bpf root/var/lib/cilium
mv root compiler
root bpftool,findutils,mount,tar,util-linux

go -C source build -trimpath -tags ipam_provider_operator,osusergo -o "$PWD/bin/" \
	-ldflags "-s -w -X 'github.com/cilium/cilium/pkg/version.ciliumVersion=$version 00000000 1970-01-01T00:00:00Z'" \
	./daemon ./operator ./cilium-dbg ./plugins/cilium-cni ./cilium-health ./cilium-health/responder ./tools/mount ./tools/sysctlfix

for program in daemon=agent operator=operator-generic cilium-dbg=dbg cilium-health=health responder=health-responder mount=mount sysctlfix=sysctlfix; do
	mv "bin/${program%=*}" "root/usr/bin/cilium-${program#*=}"
done
install -D -t root/opt/cni/bin bin/cilium-cni
install source/images/cilium/init-container.sh source/plugins/cilium-cni/*.sh root
install "$(dirname "$0")/clang" root/usr/bin
mkdir -p root/var/lib/cilium
cp -r source/bpf root/var/lib/cilium
images cilium=cilium-dbg
