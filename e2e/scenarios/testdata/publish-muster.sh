# Publishes the packages and one bundle, signed by a new key: SITE VERSION.
dist=$1/github.com/muster-project/muster/releases/download/v$2
mkdir -p "$dist"
ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"
echo "releases $(cat "$WORK/key.pub")" >"$WORK/signers"
printf '{"Replace": {"release/allowed_signers": "%s"}}' "$WORK/signers" >"$WORK/overlay.json"
go build -trimpath -buildvcs=false -overlay "$WORK/overlay.json" -ldflags '-s -w' -o "$dist/muster-linux-amd64" ./cmd/muster
release/package.sh "$dist" "$2"
"$WORK/muster" bundle build --addons ingress --out "$WORK/bundle"
"$WORK/muster" bundle pack --bundle "$WORK/bundle" --to "$dist"
cd "$dist"
sha256sum muster-* >SHA256SUMS
ssh-keygen -q -Y sign -n muster-release -f "$WORK/key" SHA256SUMS
