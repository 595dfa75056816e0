# Publishes the bundle's programs with other version numbers, in the layouts of their projects:
# SITE KUBERNETES CONTAINERD RUNC.
cd "$WORK"
./muster bundle extract --bundle bundle --to bin kubernetes containerd containerd-shim-runc-v2 ctr runc
renumber() { # FILE VERSION replaces the number of the patch release before, which must be as long
  local before=${2%.*}.$((${2##*.} - 1))
  [ ${#before} = ${#2} ]
  LC_ALL=C sed -i "s/v${before//./\\.}/v$2/g" "$1"
}

renumber bin/kubernetes "$2"
renumber bin/kubelet "$2"
dir=$1/dl.k8s.io/release/v$2/bin/linux/amd64
mkdir -p "$dir"
for name in kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl; do
  case $name in # files with checksums of their own, as in a release
  kube-controller-manager | kube-scheduler) echo $name | cat bin/kubernetes - >"$dir/$name" ;;
  kubelet) ln bin/kubelet "$dir/$name" ;;
  *) ln bin/kubernetes "$dir/$name" ;;
  esac
  sha256sum "$dir/$name" | cut -c 1-64 | tr -d '\n' >"$dir/$name.sha256"
done

renumber bin/containerd "$3"
dir=$1/github.com/containerd/containerd/releases/download/v$3 archive=containerd-static-$3-linux-amd64.tar.gz
mkdir -p "$dir"
tar -c bin/containerd bin/containerd-shim-runc-v2 bin/ctr | gzip -1 >"$dir/$archive"
(cd "$dir" && sha256sum "$archive" >"$archive.sha256sum")

dir=$1/github.com/opencontainers/runc/releases/download/v$4
mkdir -p "$dir"
printf '\n%s\n' "$4" | cat bin/runc - >"$dir/runc.amd64"
cd "$dir"
cat >runc.sha256sum <<END
-----BEGIN PGP SIGNED MESSAGE-----
Hash: SHA512

$(sha256sum runc.amd64)
-----BEGIN PGP SIGNATURE-----

c2lnbmVk
-----END PGP SIGNATURE-----
END
