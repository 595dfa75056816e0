// SPDX-License-Identifier: Apache-2.0

// Package pools plans the service that runs the worker pools. Package cluster adds its revision, after all other tasks.
//
// On control planes it owns muster-pools.service, /etc/muster-pools and /var/lib/muster-pools.
package pools

import (
	_ "embed" // for objects.yaml
	"slices"
	"strings"
	"text/template"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the pools phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "pools" }

// About is the help text.
func (Phase) About() string { return "run the service that keeps worker pools at their size" }

const objectsPart = "objects"

// ForJoin adds a new control plane to the Service.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, j.NewControlPlane && t.Part == objectsPart
}

// Plan installs the service on all control planes, or removes it if the inventory has no pools.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	if len(c.Pools) == 0 {
		return p.removal(c)
	}
	all, err := objects(c)
	if err != nil {
		return nil, err
	}
	shared := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Part: objectsPart, Needs: []plan.ID{controlplane.Ready(c)}, Steps: step.List{
		apistep.Entries{As: c.AsAdmin(), Path: kube.SystemConfigMaps, Name: workerpool.ConfigMap, Data: map[string]string{workerpool.FormatKey: workerpool.Format}},
		AutoscalerSecret(c),
	}}
	for _, o := range all {
		shared.Steps = append(shared.Steps, o)
	}
	tasks := []plan.Task{shared}
	for _, h := range c.ControlPlanes() {
		steps, err := service(c.On(h))
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Steps: steps, Needs: []plan.ID{cert.Task(h.Name)}})
	}
	return tasks, nil
}

func identity() pki.Request { return pki.PodServer(kube.System, workerpool.Program) }

// AutoscalerSecret returns the step for the only client certificate that the service accepts.
func AutoscalerSecret(c phases.Cluster) certstep.TLSSecret {
	r := pki.PodClient(kube.System, workerpool.Autoscaler)
	return certstep.TLSSecret{As: c.AsAdmin(), Namespace: kube.System, Name: workerpool.Autoscaler, Request: c.Valid(r), Issuer: c.Issuer(r.CA)}
}

func service(c phases.Cluster) (step.List, error) {
	programs, err := c.Programs(workerpool.Program)
	if err != nil {
		return nil, err
	}
	unit, err := phases.File(phases.Unit(workerpool.Unit), templates.PoolsUnit{})
	return slices.Concat(programs.Stage, programs.Use, step.List{
		step.Directory{Path: workerpool.ConfigDir, Mode: 0o700, Whole: true},
		step.Directory{Path: workerpool.DataDir, Mode: 0o700, Whole: true},
		c.Leaf(identity(), ""),
		unit,
		units.Pools().Step(),
	}), err
}

//go:embed objects.yaml
var objectsTemplate string

// objects returns those by which cluster-autoscaler finds the service.
func objects(c phases.Cluster) ([]step.Object, error) {
	var text strings.Builder
	err := template.Must(template.New("").Parse(objectsTemplate)).Execute(&text, struct {
		Port  int
		Hosts []inventory.Host
	}{workerpool.Port, c.ControlPlanes()})
	if err != nil {
		return nil, err
	}
	documents := strings.Split(text.String(), "---\n")
	return []step.Object{
		{As: c.AsAdmin(), Path: kube.In(kube.Services, kube.System), Name: workerpool.Program, YAML: documents[0]},
		{As: c.AsAdmin(), Path: kube.In(kube.EndpointSlices, kube.System), Name: workerpool.Program, YAML: documents[1]},
		{As: c.AsAdmin(), Path: kube.SystemConfigMaps, Name: workerpool.Autoscaler, YAML: documents[2]},
	}, nil
}

// removal keeps the records, which may be paused. The unit's file goes last, because it shows that there is something to remove.
func (p Phase) removal(c phases.Cluster) ([]plan.Task, error) {
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() {
		if !c.Installed(h, workerpool.Unit) {
			continue
		}
		all, err := objects(c)
		if err != nil {
			return nil, err
		}
		steps := step.List{hoststep.Stopped{Unit: workerpool.Unit}, step.NoObject{As: c.AsAdmin(), Path: AutoscalerSecret(c).Collection(), Name: workerpool.Autoscaler}}
		for _, o := range all {
			steps = append(steps, step.NoObject{As: o.As, Path: o.Path, Name: o.Name})
		}
		for _, path := range []string{
			workerpool.ConfigDir, workerpool.DataDir, workerpool.ReportPath,
			phases.PKI(identity().CertFile()), phases.PKI(identity().KeyFile()), phases.PKI(identity().Name + ".pair"), phases.Unit(workerpool.Unit),
		} {
			steps = append(steps, step.Absent{Path: path, Whole: true})
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Steps: steps, Needs: []plan.ID{controlplane.Serves(h.Name)}})
	}
	return tasks, nil
}
