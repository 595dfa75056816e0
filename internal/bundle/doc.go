// SPDX-License-Identifier: Apache-2.0

// Package bundle reads bundles. A bundle is a directory with everything that
// muster installs: programs and container images, each with its version, licence
// and origin.
//
// On disk it is an OCI image layout, so that any OCI tool can copy it:
//
//	DIR/oci-layout
//	DIR/index.json           one descriptor per artifact, sorted by name
//	DIR/blobs/sha256/DIGEST  manifests, and files stored as zstd
//
// An artifact is one OCI manifest, and each of its files is one layer of it. The
// index and the manifests are a pure function of []Artifact (EncodeManifest,
// EncodeIndex). A reader therefore encodes them again and compares the bytes, so
// that it cannot overlook anything in them.
//
// Package internal/bundle/build writes bundles; readers do not import it.
package bundle
