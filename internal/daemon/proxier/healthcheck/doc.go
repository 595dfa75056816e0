// SPDX-License-Identifier: Apache-2.0

// Package healthcheck answers the health checks of load balancers for Services
// with externalTrafficPolicy Local: one HTTP server per healthCheckNodePort
// reports the number of endpoints on this node.
//
// Status, headers and body are those of kube-proxy, for which the load balancers
// of clouds are configured: 200 if there is a local endpoint and the proxier
// works, 503 otherwise, and the number of endpoints in
// X-Load-Balancing-Endpoint-Weight.
package healthcheck
