#!/usr/bin/env bash
# Builds the files of a release into a directory: build.sh DIRECTORY. `make release` runs it.
# VERSION is the version, by default that of the source tree. ARCHITECTURES has a word for each
# bundle, with the architectures of its hosts. RELEASE_KEY is the SSH key that
# signs; ssh-keygen reads it, or asks ssh-agent if only its public half (.pub) is there.
set -euo pipefail
dist=$(realpath -m "$1")
cd "$(dirname "$0")/.."
version=${VERSION:-$(sed -n 's/^var Version = "\(.*\)"$/\1/p' internal/version/version.go)}
key=${RELEASE_KEY:-$HOME/.config/muster/release-key}

if [ "$(uname -sm)" != "Linux x86_64" ]; then
  echo "a release is built on Linux with amd64" >&2
  exit 1
fi

if [[ $version != *-dev* ]]; then
  "${GO:-go}" run ./cmd/internal/checksums -check
fi

if [ ! -f "$key.pub" ]; then
  echo "the release will have no signatures: there is no $key.pub; make release-key creates it, and RELEASE_KEY=FILE names another key"
elif ! grep -qF "$(cut -d ' ' -f 2 "$key.pub")" release/allowed_signers; then
  echo "release/allowed_signers lacks the key $key.pub, so that users could not check the release: add it there, or name another key with RELEASE_KEY=FILE" >&2
  exit 1
fi

sign() { # NAMESPACE FILE writes FILE.sig
  if [ -f "$key.pub" ]; then
    ssh-keygen -q -Y sign -n "$1" -f "$key" "$2"
  fi
}

mkdir -p "$dist"
rm -f "$dist"/muster-* "$dist"/SHA256SUMS*
work=$(mktemp -d "$dist/.bundles-XXXXXX")
trap 'rm -rf "$work"' EXIT

# The environment and the flags are those with which internal/bundle/build builds the other programs:
# the result depends on the sources and on the version of Go only.
export GOFLAGS=-mod=readonly GOWORK=off GOEXPERIMENT= GOAMD64=v1 GOARM64=v8.0 GODEBUG= GOFIPS140=off
programs=()
for platform in linux-amd64 linux-arm64 darwin-amd64 darwin-arm64; do
  program=$dist/muster-$platform
  CGO_ENABLED=0 GOOS=${platform%-*} GOARCH=${platform#*-} ${GO:-go} build -trimpath -buildvcs=false \
    -ldflags "-s -w -buildid= -X github.com/muster-project/muster/internal/version.Version=$version" -o "$program" ./cmd/muster
  programs+=("$program")
done
release/package.sh "$dist" "$version"
release/formula.sh "$dist" "$version" >"$dist/muster.rb"

muster=${programs[0]}
# With an empty cache, it lists only the versions that muster builds.
supported=$(XDG_CACHE_HOME=$work "$muster" bundle versions | awk 'NR > 1 { print $1 }')
for kubernetes in $supported; do
  bundle=$work/$kubernetes
  for architectures in ${ARCHITECTURES:-amd64 arm64 amd64,arm64}; do # the bill of materials is that of the last
    rm -rf "$bundle"
    "$muster" bundle build --kubernetes "$kubernetes" --arch "$architectures" --group core,test,client --addons all --out "$bundle"
    sign muster-bundle "$bundle/index.json"
    "$muster" bundle pack --bundle "$bundle" --to "$dist"
  done
  "$muster" bundle sbom --bundle "$bundle" "${programs[@]}" >"$dist/muster-sbom-$kubernetes.cdx.json"
  rm -rf "$bundle"
done
cp CHANGELOG.md LICENSE "$dist"

cd "$dist"
sha256sum muster-* muster.rb CHANGELOG.md LICENSE >SHA256SUMS
sign muster-release SHA256SUMS
if [ -f SHA256SUMS.sig ]; then
  "$muster" verify .
fi
