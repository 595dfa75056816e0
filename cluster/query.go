// SPDX-License-Identifier: Apache-2.0

package cluster

import "github.com/muster-project/muster/internal/health/query"

type (
	// Runner runs a program on a host and returns its standard output.
	Runner = query.Runner
	// Etcd is a cluster's etcd. Its methods run muster-etcd on the first host whose member answers.
	Etcd = query.Etcd
	// APIVersion is the version of an API server.
	APIVersion = query.APIVersion
	// Backup is a backup that a control plane has.
	Backup = query.Backup
)
