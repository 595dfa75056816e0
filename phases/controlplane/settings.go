// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane/internal/schedulerconfig"
	"github.com/muster-project/muster/templates"
)

// stage returns the steps that upload the programs and have the new ones check the settings of the inventory file, if
// there are some or if the version changes.
func stage(c phases.Cluster, h inventory.Host, programs phases.Programs) (step.List, error) {
	steps := slices.Clone(programs.Stage)
	if settings := c.Extra(inventory.APIServer).Args(); len(settings) > 0 {
		steps = append(steps, checkAPIServer(c, h, programs, append(settings, c.Emulate.Args()...)))
	}
	f := c.Facts[h.Name]
	changes := c.Changes(f.APIServer.Version)
	if changes && f.Serves && f.Encrypts { // so the host has all files that the arguments name
		check, err := checkAPIServerFiles(c, h, programs)
		if err != nil {
			return nil, err
		}
		steps = append(steps, check)
	}
	if settings := c.Extra(inventory.ControllerManager).Args(); len(settings) > 0 || changes {
		// It returns all faults together with this one, before it reads a file or connects to an API server.
		steps = append(steps, hoststep.Accepted{
			Name: inventory.ControllerManager, Settings: append(settings, c.Emulate.Args()...),
			Argv: programs.Argv(inventory.ControllerManager, append(controllerManagerUnit(c, h).Args(), "--controllers=no-such-controller")...),
			Ends: `"no-such-controller" is not in the list of known controllers`,
		})
	}
	settings := c.Extra(inventory.Scheduler).Args()
	if len(settings)+len(c.Settings.Scheduler) == 0 && !changes {
		return steps, nil
	}
	// It creates the profiles, but connects to no API server before it has written its configuration and ends.
	const file, kubeconfig = "scheduler.yaml", "kubeconfig"
	config, err := templates.SchedulerConfig{Alone: true, Fields: schedulerconfig.Fields(c.Settings), Kubeconfig: hoststep.CheckDir + "/" + kubeconfig}.Render()
	if err != nil {
		return nil, err
	}
	settings = slices.Concat(settings, c.Emulate.Args(), []string{"--config=" + hoststep.CheckDir + "/" + file, "--secure-port=0", "--write-config-to=/dev/null"})
	return append(steps, hoststep.Accepted{
		Name: inventory.Scheduler, Settings: settings, Argv: programs.Argv(inventory.Scheduler, settings...),
		Files: map[string]string{file: string(config), kubeconfig: nowhere},
	}), nil
}

func checkAPIServer(c phases.Cluster, h inventory.Host, programs phases.Programs, settings []string) hoststep.Accepted {
	check := hoststep.Accepted{Name: inventory.APIServer, Settings: settings}
	if !c.Installed(h, templates.APIServerService) {
		// Without the keys of the host, it only reads its arguments before it prints its version.
		check.Argv = programs.Argv(inventory.APIServer, append(slices.Clone(settings), "--version")...)
		return check
	}
	// It returns all faults together with this one, before it opens a port or connects to etcd
	// (cmd/kube-apiserver/app/server.go, NewAPIServerCommand).
	check.Argv = programs.Argv(inventory.APIServer, append(apiServerUnit(c, h).Args(), "--max-requests-inflight=-1")...)
	check.Ends = "--max-requests-inflight can not be negative value"
	return check
}

// checkAPIServerFiles has an API server of another version read its arguments, the new audit policy and settings for logins, and
// the host's files for keys, encryption and authorization. After these it fails to create its audit log, before it serves or reads
// objects (pkg/controlplane/apiserver/config.go, BuildGenericConfig). It opens its port first, so it gets another one.
func checkAPIServerFiles(c phases.Cluster, h inventory.Host, programs phases.Programs) (hoststep.Accepted, error) {
	const audit, authentication = "audit.yaml", "authentication.yaml"
	policy, err := auditPolicy(c).Render()
	if err != nil {
		return hoststep.Accepted{}, err
	}
	logins, err := templates.Authentication{Issuer: issuer(c)}.Render()
	args := append(apiServerUnit(c, h).Args(), "--audit-policy-file="+hoststep.CheckDir+"/"+audit, "--authentication-config="+hoststep.CheckDir+"/"+authentication,
		"--bind-address=127.0.0.1", "--secure-port=1", "--audit-log-path=/dev/null/audit.log")
	return hoststep.Accepted{
		Name: "the new " + inventory.APIServer, Settings: args, Argv: programs.Argv(inventory.APIServer, args...),
		Files: map[string]string{audit: string(policy), authentication: string(logins)}, Ends: "mkdir /dev/null: not a directory",
	}, err
}

// nowhere is a kubeconfig without credentials.
const nowhere = `apiVersion: v1
kind: Config
clusters: [{name: none, cluster: {server: "https://127.0.0.1:1"}}]
contexts: [{name: none, context: {cluster: none}}]
current-context: none
`
