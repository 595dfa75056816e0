// SPDX-License-Identifier: Apache-2.0

// Package build builds bundles.
//
// The content of a bundle is a list of recipes (catalogue.go). A recipe has
// makers, which produce files: from a Go module under internal/bundle/modules, from
// muster's own tree, from Debian packages, or from the release files of a
// project (Options.From). An image recipe then packs its files into one tar.
//
// Every maker can list what its result depends on. The hash of that is the
// artifact's name in the cache, so an artifact is built again if, and only if,
// one of its inputs has changed; and the same inputs give the same digests on any
// machine with the same toolchain (CheckReproducible).
//
// # Raising a version
//
// `make outdated` lists newer releases and known vulnerabilities; it fails only if the module proxy does.
//
//  1. In internal/bundle/modules/NAME run `go get MODULE@VERSION && go mod tidy`, and change the version in catalogue.go.
//  2. Read its release notes for removed flags and new formats, and check the list below.
//  3. `go test ./cmd/internal/outdated ./internal/bundle/build` names the documents with the former version, and the modules
//     that have to follow so that their dependencies are compiled once.
//  4. Run `muster bundle build --only NAME` and `make e2e`; for crictl, helm and k9s, `make clients`.
//
// The paths of these modules lack the element internal, because changed upstream code imports their packages.
//
// Kubernetes has a module for each minor release, with its staging modules, and its versions in package kubernetes;
// the module of a patch that a release has built moves to internal/bundle/modules/former. make releases builds all minor
// releases. A new one needs its files in internal/kube/fields, which internal/bundle/modules/kubernetes/fields writes; those of a
// retired one stay.
//
// Before a minor release of etcd, compare internal/daemon/etcd/member/data.go and recover.go, which read and write its log, with its
// etcdserver/bootstrap.go, and etcd.OldestUpgradable with its upgrade guide. make etcd-versions and TestUpgrade name
// the commit with the former release.
//
// What each component has to match:
//
//   - containerd: github.com/containerd/containerd/api in go.mod, which muster's shim uses; the configuration has
//     version 3.
//   - runc: not older than the version that containerd is tested with, in its script/setup/runc-version.
//   - cni-plugins: version 1.0.0 of the CNI configuration, which containerd and the reconciler read.
//   - flannel: the imports in internal/bundle/build/catalogue.go: the build stops if flannel's main.go has others.
//   - coredns: the plugins of the Corefile in addons/files/coredns.yaml.
//   - etcd: all go.etcd.io/etcd modules in go.mod, of which muster-etcd is built; members of neighbouring minor
//     releases work together, others do not.
//   - cert-manager: the programs beside it, which start the module's controllers: compare settings.go with its
//     controller.ContextOptions; the rights and webhooks in addons/files/cert-manager.yaml: compare with
//     deploy/charts in the module. golang.org/x/crypto/x509roots/fallback has the CAs that it trusts: raise it, too.
//     Its project tests it up to Kubernetes 1.36, and its chart has no upper limit.
//   - distribution: the program beside it, which uses the module's handlers, storage and garbage collection.
//   - local-path-provisioner: the arguments and files in addons/files/local-path.yaml, and those with which it starts
//     volume; the names that its main.go takes from package retention.
//   - metallb: its kinds, rights and arguments in addons/files/metallb.yaml: compare with
//     config/manifests/metallb-native.yaml in the module.
//   - metrics-server: the flags in addons/files/metrics-server.yaml; the CA of kubelets is read again when it changes
//     since 0.9.
//   - vertical-pod-autoscaler: the flags and rights in addons/files/vpa.yaml; 1.8 needs Kubernetes 1.36.
//   - kube-network-policies: the program beside it, which starts the module's controller: its queue, its nftables
//     table, and that it works without NRI.
//   - traefik: its arguments in addons/files/ingress.yaml, with the kinds of the Gateway API in the version that it
//     requires; the imports in internal/bundle/build/addons.go, and the replacements in Traefik's own go.mod. go mod tidy adds
//     modules of parts that are not built, which does no harm. Raise golang.org/x/crypto/x509roots/fallback, too. 3.8
//     needs Go 1.27.
//   - victoria-logs: the flags in addons/files/logs.yaml; the programs beside it, which send to
//     /insert/journald/upload of vlagent and pass on /insert/native.
//   - prometheus: its configuration in addons/files/monitoring.yaml; its web page, vmui of VictoriaMetrics, comes
//     with victoria-logs. 0.316.0 is the module of the release 3.16.0.
//   - alertmanager: the newest version whose module has its web interface; later ones cannot be compiled from the
//     module alone. golang.org/x/crypto/x509roots/fallback has the CAs that it trusts: raise it, too.
//   - kube-state-metrics: the resources and metrics in its arguments in addons/files/monitoring.yaml, and the rights
//     there.
//   - node-exporter: the program beside it, which runs the module's collectors, and its arguments in
//     addons/files/monitoring.yaml.
//   - crictl: the newest minor release of Kubernetes, with which cri-tools is released; the variable for its version
//     in internal/bundle/build/clients.go.
//   - helm: its k8s.io/client-go, 0.37: Helm supports that release of Kubernetes and the three before it; the
//     variable for its version in internal/bundle/build/clients.go.
//   - k9s: the variable for its version in internal/bundle/build/clients.go. Its k8s.io/client-go is 0.34, and its project
//     names no range of Kubernetes.
//   - pause: pauseVersion in internal/bundle/build/catalogue.go. The program is muster's own. Another version restarts
//     containerd on every node, so it changes only if sandboxes have to behave differently.
package build
