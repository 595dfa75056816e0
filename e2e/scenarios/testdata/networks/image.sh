# SPDX-License-Identifier: Apache-2.0
# Functions for building images of a pod network in the current directory, which gets images.tar.
export CGO_ENABLED=0

# download MODULE@VERSION links the module's directory as ./source.
download() {
	go mod download "$1"
	ln -s "$(go list -m -f '{{.Dir}}' "$1")" source
}

# root PACKAGE,... unpacks them, a shell and the network tools into ./root.
root() {
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -1)
	mmdebstrap --quiet --variant=extract --aptopt='Acquire::Check-Valid-Until "false"' \
		--include="base-files,bash,coreutils,dash,grep,iproute2,ipset,iptables,kmod,netbase,sed,$1" trixie root "deb $mirror trixie main"
	rm -rf root/usr/share/doc root/usr/share/man root/usr/share/locale root/usr/include root/usr/lib/gcc root/dev/* root/var/*
	ln -s /run root/var/run
	for name in iptables ip6tables; do
		for suffix in "" -save -restore; do ln -s xtables-nft-multi "root/usr/sbin/$name$suffix"; done
	done
}

# images NAME=COMMAND... packs ./root as muster.local/NAME:test, in the format of `docker save`.
images() {
	tar -C root -cf layer.tar .
	layer=$(sha256sum layer.tar | cut -c1-64) list=
	for image; do
		name=${image%=*}
		cat >"$name.json" <<-END
			{"os": "linux", "architecture": "amd64", "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]},
			"config": {"Cmd": ["${image#*=}"], "Env": ["PATH=/usr/sbin:/usr/bin"]}}
		END
		list="$list,{\"Config\": \"$name.json\", \"RepoTags\": [\"muster.local/$name:test\"], \"Layers\": [\"layer.tar\"]}"
	done
	echo "[${list#,}]" >manifest.json
	tar --remove-files -cf images.tar -- *.json layer.tar
}
