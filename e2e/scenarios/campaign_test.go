// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

var (
	campaignSeed     = flag.Uint64("seed", 1, "of the faults and changes that TestCampaign draws")
	campaignFaults   = flag.Int("faults", 30, "how many faults TestCampaign draws")
	campaignChanges  = flag.Int("changes", 5, "how many harmful changes TestCampaign draws")
	campaignHarmless = flag.Int("harmless", 3, "how many harmless changes TestCampaign draws")
)

type campaign struct {
	*user
	nodes    []string
	whole    string // the inventory with all machines
	image    string // of the judge's application
	outcomes map[string]int
	hasShop  bool
	// broken is set while the cluster has not recovered from a fault, so that later results would mean nothing.
	broken bool
}

// newCampaign leaves w-2 out. Each node costs as much CPU time as the others, and only changes need two workers.
func newCampaign(t *testing.T, name string) *campaign {
	machines := lab.Standard(1, 2, 0, 1536)
	machines[0].Roles = []string{"control-plane", "etcd", "worker"} // which gets the image of the sample
	c := &campaign{user: newUser(t, lab.Spec{Name: name, Machines: machines}), nodes: []string{"cp-1", "w-1"}, outcomes: map[string]int{}}
	c.whole = c.file(t)
	first, _, _ := strings.Cut(c.whole, "  - name: w-2\n")
	must(t, os.WriteFile(c.inventory, []byte(first), 0o600))
	c.muster(t, "init")
	c.muster(t, "sample")
	c.image = c.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	c.kubectl(t, "delete", "service,deployment", "hello")
	must(t, c.judge(t.Context(), t))
	if found := c.report(t); len(found.causes) > 0 {
		t.Fatalf("an undisturbed cluster has findings:\n%s", found.text)
	}
	return c
}

func (c *campaign) addSecondWorker(t *testing.T) {
	must(t, os.WriteFile(c.inventory, []byte(c.whole), 0o600))
	c.nodes = append(c.nodes, "w-2")
	c.muster(t, "apply")
	c.muster(t, "sample")
	c.kubectl(t, "delete", "service,deployment", "hello")
}

// TestHealth has the cases of status and of the gate that the campaign does not generate.
func TestHealth(t *testing.T) {
	c := newCampaign(t, "e2e-health")
	c.addSecondWorker(t)
	t.Run("restrictions are no fault", c.restricted)
	t.Run("a quota does not blind the gate", c.harmUnderQuota)
	t.Run("check and drift name the same cause", c.viewsAgree)
	t.Run("a busy cluster is green", c.busy)
	t.Run("a starved node is no fault", c.starved)
	t.Run("new name servers", c.newNameServers)
	t.Run("CoreDNS keeps its memory", c.moreMemory)
	t.Run("a setting that acts late", func(t *testing.T) { c.harm(t, harmfulChange{yaml: "kubelet: {maxPods: 1}"}) })
	t.Run("a scheduler that rejects all nodes", func(t *testing.T) { c.harm(t, harmfulChange{yaml: "scheduler: {" + noNodeAllowed + "}"}) })
	t.Run("no heartbeats", c.noHeartbeats)
	t.Run("plan fails as apply would", c.refusedPlan)
	t.Run("muster is killed", c.undoneWithoutOperator)
	t.Run("muster is killed and run again", c.repeatedAtOnce)
	t.Run("Ctrl-C and the same command", c.repeatedAfterCtrlC)
	t.Run("a full node is no witness", c.fullWitness)
	t.Run("files for the next boot", c.invalidAtBoot)
	t.Run("CoreDNS is rolled back", c.harmfulCorefile)
	for _, d := range knownDamages() {
		t.Run(d.name, func(t *testing.T) { c.damage(t, d) })
	}
}

// TestCampaign damages a cluster in ways that are generated from its plan, and applies harmful and harmless changes beside applications.
func TestCampaign(t *testing.T) {
	newCampaign(t, fmt.Sprint("e2e-campaign-", *campaignSeed)).draw(t, *campaignSeed, *campaignFaults, *campaignChanges, *campaignHarmless)
}

// TestShortCampaign is the part of the campaign that CI has time for.
func TestShortCampaign(t *testing.T) {
	c := newCampaign(t, "e2e-short")
	c.draw(t, 1, 3, 0, 0)
	c.draw(t, 2, 2, 0, 0)
	c.addSecondWorker(t)
	c.harm(t, harmfulChange{
		yaml:  "scheduler: {extenders: [{urlPrefix: 'http://127.0.0.1:1', filterVerb: filter}]}",
		first: &interruption{after: atFailure, signal: syscall.SIGINT},
	})
}

// draw runs numbered subtests. A seed always has the same order, so -run can repeat one of them.
func (c *campaign) draw(t *testing.T, seed uint64, faults, changes, harmless int) {
	defer func() { t.Logf("after seed %d: %v", seed, c.outcomes) }()
	run := func(name string, test func(*testing.T)) {
		t.Run(strings.NewReplacer("/", "_", "\n", " ").Replace(name), test)
		if c.broken {
			t.Fatal("the cluster has not recovered")
		}
	}
	damages := c.damages(t)
	t.Logf("the plan leads to %d faults", len(damages))
	shuffle(rand.New(rand.NewPCG(seed, 0)), damages)
	for i, group := range grouped(damages[:min(faults, len(damages))]) {
		run(fmt.Sprintf("faults %03d %s", i, group[0].name), func(t *testing.T) { c.damage(t, group...) })
	}
	if changes+harmless > 0 {
		c.openShop(t)
	}
	all := harmfulChanges()
	states := rand.New(rand.NewPCG(seed, 3))
	moments := rand.New(rand.NewPCG(seed, 2))
	for i, k := range rand.New(rand.NewPCG(seed, 1)).Perm(len(all))[:min(changes, len(all))] {
		all[k].first = drawInterruption(moments)
		all[k].state = oddStates[states.IntN(len(oddStates))]
		run(fmt.Sprintf("change %02d %s%s in %s", i, all[k].yaml, all[k].dropIn, all[k].state.name), func(t *testing.T) { c.harm(t, all[k]) })
	}
	good := harmlessChanges()
	states = rand.New(rand.NewPCG(seed, 5))
	for i, k := range rand.New(rand.NewPCG(seed, 4)).Perm(len(good))[:min(harmless, len(good))] {
		state, meanwhile := oddStates[states.IntN(len(oddStates))], states.IntN(2) == 0
		run(fmt.Sprintf("harmless %02d %s in %s", i, good[k], state.name), func(t *testing.T) { c.harmless(t, good[k], state, meanwhile) })
	}
}

// shuffle draws without replacement. A fault with a reboot, which takes as long as several others, has a fifteenth of their weight.
func shuffle(random *rand.Rand, all []damage) {
	keys := map[string]float64{}
	for _, d := range all {
		keys[d.name] = random.ExpFloat64()
		if d.reboot {
			keys[d.name] *= 15
		}
	}
	slices.SortFunc(all, func(a, b damage) int { return cmp.Compare(keys[a.name], keys[b.name]) })
}

// These guess which faults the judge will not notice. A wrong guess only costs time; see campaign.damage.
var (
	readAtStart = regexp.MustCompile(` (file|object|image|sysctl) | disabled$`)
	usedByPods  = regexp.MustCompile(`/(runc|.*shim-muster-v2|bridge|host-local|portmap|bandwidth|muster-node|cluster|pki/ca.crt|kube-dns|coredns|.*to-kubelet|nodes/.*) |ip_forward|pause|:coredns`)
)

// grouped puts up to eight faults together that have one host and different targets, and probably have no effect yet.
func grouped(all []damage) (groups [][]damage) {
	latent := func(d damage) bool {
		return !d.reboot && readAtStart.MatchString(d.name) && !usedByPods.MatchString(d.name)
	}
	target := func(d damage) string { return path.Base(strings.Fields(d.name)[2]) } // also of links to it
	for _, d := range all {
		i := slices.IndexFunc(groups, func(g []damage) bool {
			return latent(g[0]) && g[0].host == d.host && len(g) < 8 && !slices.ContainsFunc(g, func(other damage) bool { return target(other) == target(d) })
		})
		if i >= 0 && latent(d) {
			groups[i] = append(groups[i], d)
		} else {
			groups = append(groups, []damage{d})
		}
	}
	return groups
}

func (c *campaign) count(t *testing.T, n int, outcome string) {
	t.Logf("outcome: %d: %s", n, outcome)
	c.outcomes[outcome] += n
}

// healthReport is the output of `muster status` as a person reads it.
type healthReport struct {
	green  bool
	text   string
	causes []string // each on one line
}

func (c *campaign) report(t *testing.T) healthReport {
	r := c.run(t, "muster", "", "status")
	found := healthReport{green: r.code == 0, text: r.String()}
	for paragraph := range strings.SplitSeq(r.stdout, "\n\n") {
		if strings.Contains(paragraph, "next: ") {
			found.causes = append(found.causes, strings.Join(strings.Fields(paragraph), " "))
		}
	}
	return found
}

func (c *campaign) becomesGreen(t *testing.T, within time.Duration) healthReport {
	for deadline := time.Now().Add(within); ; time.Sleep(3 * time.Second) {
		if found := c.report(t); found.green || time.Now().After(deadline) {
			return found
		}
	}
}
