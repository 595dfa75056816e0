# Writes all.tar, with the deb and a bundle: DIRECTORY VERSION.
cp "$WORK/muster" "$1/muster-linux-amd64"
release/package.sh "$1" "$2"
"$WORK/muster" bundle build --out "$1/bundle"
tar -C "$1" -cf "$1/all.tar" muster-linux-amd64.deb bundle
