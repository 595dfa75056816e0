// The programs of all supported releases of Kubernetes. It requires nothing: the
// module of each minor release, beside this one, imports it and pins what it needs.
module github.com/muster-project/muster/bundle/modules/kubernetes

go 1.25.0
