// SPDX-License-Identifier: Apache-2.0

// Package node is `muster-node volumes`. For the controller of volumes it backs up, restores and sends the volumes
// of its node, and keeps the repositories of volumes on other nodes.
//
// A node has no secret of its own for that. It gets the password and a token with each request, and a token for a
// backup can only add to one repository. A keeper gets no password.
package node
