// SPDX-License-Identifier: Apache-2.0

// Package oracle compares muster's proxier with upstream's kube-proxy.
//
// It is a separate module, because it imports k8s.io/kubernetes, and is not
// installed anywhere. It has three kinds of tests:
//
//   - Upstream's own tables. The test files of kube-proxy's packages are
//     compiled in the module cache, as packages of this module (go test
//     -overlay), with a hook instead of the function that upstream tests. Nothing
//     of upstream is copied, and new versions include their new cases.
//   - Upstream's rules. Each time a test of upstream programs its (fake) packet
//     filter, packets between all kinds of addresses are traced through it and
//     through muster's rules.
//   - Random objects in random order, in both implementations.
//
// Each intended difference has a name and a reason in [Differences] and is listed
// in testdata. Any other difference is an error.
package oracle
