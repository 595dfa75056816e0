// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/autoscalertest"
)

// TestPools has a pool in a cluster with ufw grow from zero, lose a member together with its leader, take part in an
// upgrade and a rotation of CAs, pause after a restore, and shrink to zero.
//
//verify:cores 2
//verify:uses internal/bundle/modules/restic
func TestPools(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-pools", Machines: []lab.Machine{
		{Name: "cp-1", Roles: []string{"control-plane", "etcd", "worker"}, System: "ubuntu24"},
		{Name: "cp-2", Roles: []string{"control-plane"}},
		{Name: "w-1", Spare: true, System: "ubuntu24"},
		{Name: "w-2", Spare: true},
	}})
	p := pooled{u, u.serveCloud(t)}
	p.install(t)
	stage(t, "the autoscaler asks for two members", p.grow)
	stage(t, "a dead member is replaced by another leader", p.replace)
	stage(t, "an upgrade includes the members", p.upgrade)
	stage(t, "new CAs", p.rotate)
	stage(t, "a restore pauses the pools", p.restore)
	stage(t, "back to zero", p.shrink)
}

type pooled struct {
	*user
	cloud *labCloud
}

func (p pooled) install(t *testing.T) {
	_, err := sshkey.Create(filepath.Join(p.dir, "pool-key"), "pool")
	must(t, err)
	inv, _, err := inventoryfile.ReadInstalled(p.inventory)
	must(t, err)
	jump := inv.Hosts[1].SSH
	p.muster(t, "bundle", "extract", "agnhost", "--to", p.dir)
	p.edit(t, "\nhosts:", fmt.Sprintf(`
prepare: true
images: [agnhost.tar]
pools:
- name: batch
  max: 2
  subnet: 10.77.0.16/28
  driver: %s
  capacity: {cpu: 1, memory: 2Gi, disk: 8Gi}
  replaceAfter: 10s
  ssh: {key: pool-key, bastion: {host: 127.0.0.1, port: %d, user: root, key: %s}}
hosts:`, p.fileWith(t, labDriverScript), jump.Port, jump.Keys[0]))
	t.Log(p.muster(t, "init"))
	p.muster(t, "sample")
	p.muster(t, "apply") // the sample has imported the bundle's image under the name of the archive's
}

// await waits, without muster, until the pool has some Ready nodes that take pods, and no other machine.
func (p pooled) await(t *testing.T, size int, gone ...string) (members []string) {
	t.Helper()
	eventually(t, time.Minute, fmt.Sprint(size, " members"), func() error {
		time.Sleep(2 * time.Second) // kubectl takes the machines' CPU time
		records, err := workerpool.Decode([]byte(p.kubectl(t, "get", "--raw", workerpool.Path)))
		must(t, err)
		r := records.Pools["batch"]
		if len(r.Members) != size || len(r.Where(func(m workerpool.Member) bool { return m.Phase == workerpool.Ready && !slices.Contains(gone, m.Name) })) != size {
			return fmt.Errorf("%+v", r)
		}
		members = strings.Fields(p.kubectl(t, "get", "nodes", "-l", "muster/pool=batch", "-o", "jsonpath={.items[*].metadata.name} {.items[*].spec.taints[*].key}"))
		if len(members) != size || len(p.cloud.list()) != size {
			return fmt.Errorf("nodes and taints: %q; machines: %v", members, p.cloud.list())
		}
		return nil
	})
	return members
}

// underLoad fails the test if the sample loses a request during a change.
func (p pooled) underLoad(t *testing.T, change func()) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	result := make(chan outage.Outage, 1)
	go func() { result <- p.load(ctx, "10.77.0.11:30080", 5) }()
	change()
	stop()
	o := <-result
	t.Logf("pages of the sample: %s", o)
	if len(o.Failed) > 0 {
		t.Fail()
	}
}

// autoscaler connects to the Service with the Secret that a pod of cluster-autoscaler would mount.
func (p pooled) autoscaler(t *testing.T) autoscalertest.Client {
	var secret struct{ Data map[string][]byte }
	must(t, json.Unmarshal([]byte(p.kubectl(t, "get", kubeSystem, "secret/"+workerpool.Autoscaler, "-o", "json")), &secret))
	ca := p.kubectl(t, "get", kubeSystem, "configmap/kube-root-ca.crt", "-o", `jsonpath={.data.ca\.crt}`)
	service := p.kubectl(t, "get", kubeSystem, "service/muster-pools", "-o", "jsonpath={.spec.clusterIP}:{.spec.ports[0].port}")
	c, err := autoscalertest.Dial(p.tunnel(t, "cp-2", service), secret.Data["tls.crt"], secret.Data["tls.key"], []byte(ca))
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func (p pooled) grow(t *testing.T) {
	c := p.autoscaler(t)
	var members []string
	p.underLoad(t, func() {
		must(t, c.Increase(t.Context(), "batch", 2))
		members = p.await(t, 2)
		p.kubectl(t, "scale", "deployment/hello", "--replicas=4")
		p.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=3m")
	})
	groups, err := c.Loop(t.Context(), &autoscalertest.Node{Name: members[0]})
	must(t, err)
	g := groups["batch"]
	id, cpu, _ := strings.Cut(p.kubectl(t, "get", "node", members[0], "-o", "jsonpath={.spec.providerID} {.status.allocatable.cpu}"), " ")
	known := slices.ContainsFunc(g.Instances, func(i *autoscalertest.Instance) bool { return i.ID == id })
	if !known || len(g.Nodes) != 1 || g.Template.Status.Allocatable.Cpu().String() != cpu {
		t.Errorf("the node has %s and %s, and the autoscaler sees %+v", id, cpu, g)
	}
	p.applyNothing(t, "cp-1", "cp-2", "w-1", "w-2")
	p.on(t, "w-1", "ufw status | grep -x 'Status: active' && ! grep -rl 'OPENSSH PRIVATE' /etc/muster* /var/lib/muster")
	t.Log(p.muster(t, "scale"))
}

func (p pooled) replace(t *testing.T) {
	members := p.await(t, 2)
	dead := members[slices.IndexFunc(members, func(name string) bool { return p.cloud.machine(name) == "w-2" })]
	certificate := p.on(t, "w-2", "cat /var/lib/kubelet/pki/kubelet-client-current.pem")
	wantAnswer := func(want string) {
		for _, server := range []string{"cp-1", "cp-2"} {
			eventually(t, 15*time.Second, "the answer of "+server+" to the member's kubelet", func() error {
				got := p.on(t, server, "echo '"+certificate+"' >/run/member.pem; curl -sk --cert /run/member.pem https://127.0.0.1:6443/api/v1/services")
				if !strings.Contains(got, want) {
					return fmt.Errorf("got %s, want %s", got, want)
				}
				return nil
			})
		}
	}
	wantAnswer("ServiceList")
	leader := p.kubectl(t, "get", kubeSystem, "lease/muster-pools", "-o", "jsonpath={.spec.holderIdentity}")
	p.on(t, leader, "systemctl stop muster-pools")
	must(t, p.lab.Kill(t.Context(), "w-2"))
	p.await(t, 2, dead)
	p.on(t, leader, "systemctl start muster-pools")
	wantAnswer("muster/no-such-key") // see templates.Authorization
}

func (p pooled) upgrade(t *testing.T) {
	const versions = "jsonpath={.items[*].status.nodeInfo.kubeletVersion}"
	to := p.bundleOfNextPatch(t, strings.Fields(p.kubectl(t, "get", "nodes", "-o", versions))[0][1:])
	t.Log(p.muster(t, "upgrade", to, "--yes"))
	if got := p.kubectl(t, "get", "nodes", "-o", versions); strings.Count(got, "v"+to) != 4 {
		t.Errorf("the kubelets have %s", got)
	}
}

func (p pooled) rotate(t *testing.T) {
	for _, stage := range []string{"switch", "drop"} {
		p.muster(t, "certs", "rotate-ca", "--yes", "--until", stage)
		p.muster(t, "kubeconfig")
	}
	_, err := p.autoscaler(t).Loop(t.Context())
	must(t, err)
}

func (p pooled) restore(t *testing.T) {
	before := p.await(t, 2)
	p.muster(t, "backup", "create")
	p.muster(t, "backup", "download", "--to", p.dir)
	t.Log(p.muster(t, "restore", p.backupFile(t), "--yes"))
	p.muster(t, "scale", "batch", "0")
	p.muster(t, "scale", "--resume", "--dry-run")
	if r := p.run(t, "muster", "", "status"); r.code != 1 || !strings.Contains(r.stdout, "the pools are paused") || strings.Contains(r.stderr, "muster remove") {
		t.Errorf("status: %s", r)
	}
	t.Log(p.muster(t, "scale", "batch", "2", "--resume", "--yes"))
	p.muster(t, "apply")
	if after := p.await(t, 2); !slices.Equal(before, after) {
		t.Errorf("the members were %q, and are %q", before, after)
	}
}

func (p pooled) shrink(t *testing.T) {
	// Without a budget, a drain may evict all replicas at once.
	p.kubectl(t, "create", "poddisruptionbudget", "hello", "--selector=app=hello", "--min-available=2")
	p.kubectl(t, "rollout", "restart", "deployment/hello")
	p.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=3m")
	if nodes := p.kubectl(t, "get", "pods", "-l", "app=hello", "-o", "jsonpath={.items[*].spec.nodeName}"); !strings.Contains(nodes, "batch-") {
		t.Fatalf("no member has a pod of the sample: %s", nodes)
	}
	p.addVolume(t, p.await(t, 2)[0])
	p.underLoad(t, func() {
		p.muster(t, "scale", "batch", "0")
		p.await(t, 0)
	})
	node, dir, _ := strings.Cut(p.kubectl(t, "get", "pv/data", "-o", "jsonpath={.spec.nodeAffinity..values[0]} {.spec.local.path}"), " ")
	p.on(t, node, "grep -x kept "+dir+"/file")
	t.Log(p.muster(t, "status"))
}

// addVolume creates a claim for a directory of a member, and has `muster apply` install the services for volumes.
func (p pooled) addVolume(t *testing.T, member string) {
	p.on(t, p.cloud.machine(member), "mkdir /srv/data && echo kept >/srv/data/file")
	p.kubectl(t, "create", "-f", p.fileWith(t, `---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: data}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], local: {path: /srv/data},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [`+member+`]}]}]}}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {volumeName: data, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`))
	p.kubectl(t, "wait", "pvc/data", "--for=jsonpath={.status.phase}=Bound")
	p.muster(t, "bundle", "build", "--only", "restic")
	t.Log(p.muster(t, "apply"))
}
