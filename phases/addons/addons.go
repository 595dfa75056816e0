// SPDX-License-Identifier: Apache-2.0

// Package addons plans the add-ons of the inventory: programs of other projects, in pods. What
// an add-on no longer has is deleted, and so is all of one that is switched off. The manifests and charts of
// the inventory follow them.
//
// On hosts it owns muster-network-policies.service, and the directories of volumes and logs, which
// are /var/lib/muster-volumes and /var/lib/muster-logs unless the inventory has others. On control
// planes it owns /var/lib/muster/kinds.
package addons

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cni"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
)

// Phase is the addons phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "addons" }

// About is the help text.
func (Phase) About() string { return "run add-ons, manifests and charts, and remove others" }

// Missing returns an error if the bundle lacks an artifact of an add-on for all architectures.
func Missing(inv inventory.Inventory, b phases.Artifacts) error {
	var names []string
	for _, a := range inv.Addons {
		lacking := slices.ContainsFunc(catalogue.Artifacts(a.Name), func(artifact string) bool {
			return !slices.ContainsFunc(bundle.Architectures(), func(arch string) bool {
				_, err := b.Lookup(bundle.NameFor(artifact, arch))
				return err == nil
			})
		})
		if known, _ := catalogue.Find(a.Name); lacking && !known.Default { // which is in every bundle
			names = append(names, a.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the bundle has no %s: run `muster bundle build --addons %s`, or switch it off in the inventory", strings.Join(names, " and no "), strings.Join(names, ","))
}

// ForJoin updates the add-ons that have a pod on two control planes, and creates the RuntimeClasses of new hosts.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	if t.Part == derivedPart {
		t.Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s step.Step) bool {
			switch s := s.(type) {
			case step.Pruned:
				return true
			case manifeststep.WorkloadsAdmitted:
				return !j.NewControlPlane
			case step.Object:
				return s == manifeststep.PodSecurityRecord(s.As)
			}
			return false
		})
		return t, len(t.Steps) > 0
	}
	return t, j.NewControlPlane && j.Serves(t.Host) && !ForManifests(t)
}

// Plan first deletes what is switched off: an add-on may need its ports. Each add-on is applied
// when all hosts that can run its pods are Ready and have the images.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	off := manifeststep.AddonsOff{As: c.AsAdmin(), On: []string{}, DeleteData: c.DeleteData}
	for _, a := range c.Addons {
		off.On = append(off.On, a.Name)
	}
	if c.PoliciesPostponed {
		off.On = append(off.On, catalogue.NetworkPolicies)
	}
	begin := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Steps: step.List{off}, Needs: []plan.ID{controlplane.Ready(c)}}
	tasks := []plan.Task{begin}
	for _, h := range c.Nodes() {
		images, err := images(c, h)
		if err != nil {
			return nil, err
		}
		files, err := kindFiles(c, h)
		if err != nil {
			return nil, err
		}
		if steps := slices.Concat(directories(c), volumes(c, h), images, files); len(steps) > 0 {
			tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Part: "image", Kind: plan.Images, Steps: steps, Needs: []plan.ID{runtime.Task(h.Name)}})
		}
		if c.PoliciesPostponed {
			continue
		}
		held, err := p.hold(c, h)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, held)
	}
	for _, a := range c.Addons {
		steps, err := apply(c, a.Name)
		if err != nil {
			return nil, err
		}
		t := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Part: a.Name, Steps: steps, Needs: []plan.ID{begin.ID()}}
		for _, other := range tasks {
			if h, _ := c.Host(other.Host); other.Kind == plan.Images && needs(a.Name, h) {
				t.Needs = append(t.Needs, other.ID(), startsPods(a.Name, other.Host))
			}
			if other.Part == catalogue.LocalPath && keepsData(a) { // for its StorageClass
				t.Needs = append(t.Needs, other.ID())
			}
		}
		tasks = append(tasks, t)
	}
	derived, err := p.derived(c)
	tasks = append(tasks, derived)
	manifests, errManifests := p.manifests(c, tasks)
	return append(tasks, manifests...), errors.Join(err, errManifests)
}

// startsPods returns the task after which a host can start the pods of an add-on. Those that enforce policies need no pod network.
func startsPods(addon, host string) plan.ID {
	if addon == catalogue.NetworkPolicies {
		return kubelet.Task(host)
	}
	return cni.Ready(host)
}

// needs reports whether a host needs an image of the add-on.
func needs(addon string, h inventory.Host) bool {
	known, _ := catalogue.Find(addon)
	return slices.ContainsFunc(known.Images, func(i catalogue.Image) bool { return runs(i, h) })
}

// runs reports whether pods with an image can run on a host.
func runs(i catalogue.Image, h inventory.Host) bool {
	return i.Hosts == catalogue.Nodes || h.Has(inventory.ControlPlane)
}

// directories returns the steps for the directories of data, which every node has. Only root can
// enter them.
func directories(c phases.Cluster) step.List {
	var checks, steps step.List // one directory may be in another
	for _, a := range c.Addons {
		known, _ := catalogue.Find(a.Name)
		for _, path := range a.Options[known.Directories] {
			checks = append(checks, hoststep.Unshared{Path: path, Option: "addons." + a.Name + "." + known.Directories})
			steps = append(steps, step.Directory{Path: path, Mode: 0o700, Whole: true})
		}
	}
	return append(checks, steps...)
}

// images returns the steps that import the images for the add-ons that can run on a host.
func images(c phases.Cluster, h inventory.Host) (step.List, error) {
	var steps step.List
	for _, a := range c.Addons {
		known, _ := catalogue.Find(a.Name)
		for _, i := range known.Images {
			if !runs(i, h) {
				continue
			}
			image, err := c.On(h).Image(i.Artifact)
			if err != nil {
				return nil, fmt.Errorf("%w: run `muster bundle build --addons %s --arch %s`", err, a.Name, cmp.Or(c.Facts[h.Name].Arch, "amd64"))
			}
			if !slices.Contains(steps, step.Step(image)) {
				steps = append(steps, image)
			}
		}
	}
	return steps, nil
}

// Secrets returns the steps for the certificates of all add-ons.
func Secrets(c phases.Cluster) ([]certstep.TLSSecret, error) {
	var all []certstep.TLSSecret
	for _, a := range c.Addons {
		ips, err := serviceIPs(c, a.Name)
		if err != nil {
			return nil, err
		}
		all = append(all, secrets(c, a.Name, ips)...)
	}
	return all, nil
}

// serviceIPs returns the fixed addresses of an add-on's Service; none if it gets any.
func serviceIPs(c phases.Cluster, addon string) ([]netip.Addr, error) {
	known, _ := catalogue.Find(addon)
	if known.ServiceIP == 0 {
		return nil, nil
	}
	return c.ServiceIP(known.ServiceIP)
}

func secrets(c phases.Cluster, addon string, ips []netip.Addr) []certstep.TLSSecret {
	known, _ := catalogue.Find(addon)
	var all []certstep.TLSSecret
	add := func(name string, r pki.Request) {
		all = append(all, certstep.TLSSecret{As: c.AsAdmin(), Namespace: "kube-system", Name: name, Request: c.Valid(r), Issuer: c.Issuer(r.CA)})
	}
	for _, service := range known.Serving {
		add(service+"-tls", pki.PodServer("kube-system", service, ips...))
	}
	for _, client := range known.Clients {
		add(client+"-client-tls", pki.PodClient("kube-system", client))
	}
	return all
}

// apply returns the steps of one add-on.
func apply(c phases.Cluster, name string) (step.List, error) {
	ips, err := serviceIPs(c, name)
	if err != nil {
		return nil, err
	}
	in := addons.Input{Inventory: c.Inventory, Images: make(map[string]string), Checksum: c.Checksum(catalogue.Images(name)...), ServiceIPs: ips}
	for _, artifact := range catalogue.Images(name) {
		a, err := c.On(c.ControlPlane()).Artifact(artifact)
		if err != nil {
			return nil, err
		}
		in.Images[artifact] = a.Ref
	}
	addon, err := addons.Switched(name, in)
	if err != nil {
		return nil, err
	}
	objects, err := c.Objects(addon)
	if err != nil {
		return nil, err
	}
	if a, _ := c.Addon(name); keepsData(a) {
		if objects, err = withClaim(c, a, objects); err != nil {
			return nil, err
		}
	}
	definitions, err := kinds(c, name)
	if err != nil {
		return nil, err
	}
	var certificates step.List
	for _, s := range secrets(c, name, ips) {
		certificates = append(certificates, s)
	}
	return managed(c, name, slices.Concat(certificates, definitions, objects)), nil
}

const (
	// timeout is how long the pods of an add-on may take to be ready.
	timeout = 6 * time.Minute
	// daemonSetTimeout is that of pods on all nodes, which are replaced in ten rounds.
	daemonSetTimeout = 15 * time.Minute
)

// managed returns the steps that apply some objects, wait until these work, and then delete those
// that the add-on had before. The objects are recorded first, so that none is forgotten after an
// interruption.
func managed(c phases.Cluster, addon string, objects step.List) step.List {
	as := c.AsAdmin()
	var steps, waits step.List
	var paths []string
	var claim string
	for _, s := range objects {
		steps = append(steps, s)
		switch o := s.(type) {
		case certstep.TLSSecret:
			paths = append(paths, o.Collection()+"/"+o.Name)
		case manifeststep.AddonClaim:
			if o.YAML != "" {
				claim = o.Path()
				paths = append(paths, claim)
			}
		case step.Object:
			paths = append(paths, o.Path+"/"+o.Name)
			switch path.Base(o.Path) {
			case "deployments":
				waits = append(waits, apistep.Rollout{As: as, Namespace: path.Base(path.Dir(o.Path)), Name: o.Name, Claim: claim, Min: 1, Timeout: timeout})
			case "daemonsets":
				waits = append(waits, apistep.Rollout{As: as, Namespace: path.Base(path.Dir(o.Path)), Name: o.Name, DaemonSet: true, Min: 1, Timeout: daemonSetTimeout})
			case "apiservices":
				waits = append(waits, apistep.ObjectReady{As: as, Path: o.Path, Name: o.Name, Condition: "Available", Timeout: timeout})
			case "customresourcedefinitions": // which the next objects may need
				steps = append(steps, apistep.ObjectReady{As: as, Path: o.Path, Name: o.Name, Condition: "Established", Timeout: timeout})
			}
		}
	}
	if known, _ := catalogue.Find(addon); known.Probe.Name != "" {
		probe := step.Object{As: as, Path: known.Probe.Collection, Name: known.Probe.Name, YAML: known.Probe.YAML}
		waits = append(waits, apistep.Admitted{Object: probe, Timeout: timeout})
	}
	return slices.Concat(step.List{manifeststep.AddonObjects{As: as, Addon: addon, Objects: paths}}, steps, waits, step.List{manifeststep.AddonPruned{As: as, Addon: addon, Objects: paths}})
}
