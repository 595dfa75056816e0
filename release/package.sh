#!/usr/bin/env bash
# Writes a deb and an rpm package beside each program for Linux: package.sh DIRECTORY VERSION.
set -euo pipefail
umask 022
dist=$(realpath "$1")
cd "$(dirname "$0")/.."
source=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# A fixed time, so that the packages depend on the sources only.
export VERSION=$2 SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-1767225600} TZ=UTC CGO_ENABLED=0
MUSTER_INVENTORY= ${GO:-go} run -trimpath ./cmd/internal/cli/manual "$work"
cd "$work"
gzip -9 --no-name ./*.1
install -m 644 "$source/LICENSE" .
for program in "$dist"/muster-linux-???64; do
  install "$program" muster
  for format in deb rpm; do
    ARCH=${program##*-} ${GO:-go} run -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.45.2 \
      package --config "$source/release/nfpm.yaml" --target "$program.$format"
  done
done
