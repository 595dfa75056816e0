// SPDX-License-Identifier: Apache-2.0

package kubernetes

// ServingPath is the request by which balancers ask whether an API server should get clients. It leaves out the
// checks of an etcd for single resources, such as that for Events: all servers use the same one, and serve all other
// objects without it. A server ignores the names of checks that it does not have
// (k8s.io/apiserver/pkg/server/options/etcd.go, addEtcdHealthEndpoint).
const ServingPath = "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0"
