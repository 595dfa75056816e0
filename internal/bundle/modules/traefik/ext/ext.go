// SPDX-License-Identifier: Apache-2.0

// Package ext has the types that Traefik's configuration embeds for extensions, and none is needed.
// The package is a module of its own in Traefik's repository, and no version of it is published.
package ext

// HTTP extends the configuration of HTTP.
type HTTP struct{}

// Router extends the configuration of a router.
type Router struct{}
