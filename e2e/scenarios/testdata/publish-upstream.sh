# Publishes the bundle's programs at the addresses of their projects: SITE.
site=$1 muster=$WORK/muster
cd "$(mktemp -d -p "$WORK")"
"$muster" bundle extract --to bin kubernetes containerd containerd-shim-runc-v2 ctr runc flannel coredns
"$muster" bundle extract --to plugins cni-plugins
version() { "$muster" bundle list | awk -v name="$1" '$1 == name { print $2 }'; }
publish() { # REPOSITORY FILE CHECKSUMS stores its input for version $v
  local dir=$site/github.com/$1/releases/download/v$v
  mkdir -p "$dir"
  cat >"$dir/$2"
  (cd "$dir" && sha256sum "$2" >"$3")
}

dir=$site/dl.k8s.io/release/v$(version kubernetes)/bin/linux/amd64
mkdir -p "$dir"
for name in kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl; do
  [ -f bin/$name ] || ln bin/kubernetes bin/$name
  echo $name | cat bin/$name - >"$dir/$name"
  sha256sum "$dir/$name" | cut -c 1-64 >"$dir/$name.sha256"
done

v=$(version containerd)
tar -c bin/containerd bin/containerd-shim-runc-v2 bin/ctr | gzip -1 | publish containerd/containerd "containerd-static-$v-linux-amd64.tar.gz"{,.sha256sum}
v=$(version runc)
publish opencontainers/runc runc.amd64 runc.sha256sum <bin/runc
v=$(version cni-plugins)
tar -c -C plugins . | gzip -1 | publish containernetworking/plugins "cni-plugins-linux-amd64-v$v.tgz"{,.sha256}
v=$(version coredns) # the only layer of the image is an archive of the program
tar -xOf bin/coredns.tar --wildcards '*.tar' | gzip -1 | publish coredns/coredns "coredns_${v}_linux_amd64.tgz"{,.sha256}

v=$(version flannel)
tar -c -C bin flanneld | gzip -1 | publish flannel-io/flannel "flannel-v$v-linux-amd64.tar.gz" "$PWD/sum"
read -r sum name <sum
dir=$site/api.github.com/repos/flannel-io/flannel/releases/tags
mkdir -p "$dir"
printf '{"assets": [{"name": "%s", "digest": "sha256:%s"}]}' "$name" "$sum" >"$dir/v$v"
