// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/lab"
)

var (
	campaignSeed    = flag.Uint64("seed", 1, "of the faults and changes that TestCampaign draws")
	campaignFaults  = flag.Int("faults", 12, "how many faults TestCampaign draws")
	campaignChanges = flag.Int("changes", 3, "how many harmful changes TestCampaign draws")
)

type campaign struct {
	*user
	nodes    []string
	image    string // of the judge's application
	outcomes map[string]int
}

func newCampaign(t *testing.T, name string) *campaign {
	machines := lab.Standard(1, 2, 0, 1536)
	machines[0].Roles = []string{"control-plane", "etcd", "worker"} // which gets the image of the sample
	c := &campaign{user: newUser(t, lab.Spec{Name: name, Machines: machines}), nodes: []string{"cp-1", "w-1", "w-2"}, outcomes: map[string]int{}}
	c.muster(t, "init")
	c.muster(t, "sample")
	c.image = c.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	c.kubectl(t, "delete", "service", "hello")
	must(t, c.judge(t))
	if found := c.report(t); len(found.causes) > 0 {
		t.Fatalf("an undisturbed cluster has findings:\n%s", found.text)
	}
	return c
}

// TestHealth has the cases of status and of the gate that the campaign does not generate.
func TestHealth(t *testing.T) {
	c := newCampaign(t, "e2e-health")
	t.Run("restrictions are no fault", c.restricted)
	t.Run("new name servers", c.newNameServers)
	t.Run("CoreDNS keeps its memory", c.moreMemory)
	t.Run("a setting that acts late", func(t *testing.T) { c.harm(t, harmfulChange{yaml: "kubelet: {maxPods: 1}"}) })
	t.Run("plan fails as apply would", c.refusedPlan)
	t.Run("muster is killed", c.undoneWithoutOperator)
	t.Run("CoreDNS is taken back", c.harmfulCorefile)
	for _, d := range knownDamages() {
		t.Run(d.name, func(t *testing.T) { c.damage(t, d) })
	}
}

// TestCampaign damages a cluster in ways that are generated from its plan, and applies harmful changes.
func TestCampaign(t *testing.T) {
	c := newCampaign(t, "e2e-campaign")
	defer func() { t.Logf("seed %d: %v", *campaignSeed, c.outcomes) }()
	random := rand.New(rand.NewPCG(*campaignSeed, 0))
	damages := c.damages(t)
	t.Logf("the plan leads to %d faults", len(damages))
	name := strings.NewReplacer("/", "_", "\n", " ").Replace
	for _, d := range drawByKind(random, damages, *campaignFaults) {
		t.Run(name(d.name), func(t *testing.T) { c.damage(t, d) })
	}
	changes := harmfulChanges()
	for _, i := range rand.New(rand.NewPCG(*campaignSeed, 1)).Perm(len(changes))[:min(*campaignChanges, len(changes))] {
		t.Run(name("change "+changes[i].yaml+changes[i].dropIn), func(t *testing.T) { c.harm(t, changes[i]) })
	}
}

// drawByKind draws from units, files, ports and the other kinds in turn, as most damages are those of files.
func drawByKind(random *rand.Rand, all []damage, n int) []damage {
	random.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	drawn, turn := map[string]int{}, map[string]int{}
	for _, d := range all {
		kind := strings.Fields(d.name)[1]
		turn[d.name] = drawn[kind]
		drawn[kind]++
	}
	slices.SortStableFunc(all, func(a, b damage) int { return turn[a.name] - turn[b.name] })
	return all[:min(n, len(all))]
}

func (c *campaign) count(t *testing.T, outcome string) {
	t.Log("outcome: " + outcome)
	c.outcomes[outcome]++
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

// remedyCommand matches a remedy that begins with a command of muster, or with one for a host.
var remedyCommand = regexp.MustCompile("next: `(?:muster ((?:apply|undo)[^`]*)`|(systemctl [^`]*)` on (\\S+))")

func (c *campaign) damage(t *testing.T, d damage) {
	if out, err := c.hosts.Run(t.Context(), d.host, d.inject); err != nil {
		if d.named != "" { // unlike a generated fault, a known one always applies
			t.Fatalf("inject the fault: %v %s", err, out)
		}
		t.Skipf("this machine cannot have the fault: %v %s", err, out)
	}
	defer c.release(t, d)
	if d.reboot {
		must(t, c.hosts.Reboot(t.Context(), d.host))
		c.becomesGreen(t, time.Minute)
	}
	found := c.report(t)
	t.Log(found.text)
	if !strings.Contains(strings.Join(found.causes, " "), d.named) {
		t.Errorf("status does not say %q", d.named)
	}
	if found.green {
		if err := c.judge(t); err != nil && c.report(t).green {
			c.count(t, "falsely green")
			t.Fatalf("status is green, and the judge fails: %v", err)
		} else if err == nil {
			c.count(t, "no effect, or healed by itself")
			return
		}
		found = c.report(t) // the fault has taken effect meanwhile
	}
	if len(found.causes) == 0 {
		t.Fatal("status is not green, and has no remedy")
	}
	// An object belongs to no host.
	if hosts, _, _ := strings.Cut(found.causes[0], ":"); !strings.Contains(hosts, d.host) && !strings.Contains(d.name, " object ") {
		t.Errorf("the first cause is on %s, and the fault on %s", hosts, d.host)
	}
	c.heal(t, found.causes[0])
}

// heal runs the remedy of a cause if that is a command.
func (c *campaign) heal(t *testing.T, cause string) {
	command := remedyCommand.FindStringSubmatch(cause)
	switch {
	case command == nil:
		c.count(t, "named, with a remedy by hand")
		return
	case command[1] != "":
		t.Log(c.run(t, "muster", "", append(strings.Fields(command[1]), "--yes")...))
	default:
		c.on(t, command[3], command[2])
	}
	if found := c.becomesGreen(t, time.Minute); !found.green {
		c.count(t, "not healed")
		t.Fatalf("the first remedy has not healed the cluster:\n%s", found.text)
	}
	must(t, c.judge(t))
	c.count(t, "healed by the first remedy")
}

func (c *campaign) becomesGreen(t *testing.T, within time.Duration) healthReport {
	for deadline := time.Now().Add(within); ; time.Sleep(3 * time.Second) {
		if found := c.report(t); found.green || time.Now().After(deadline) {
			return found
		}
	}
}

// release leaves a healthy cluster for the next fault. A kubelet reports disk pressure for five minutes after its end.
func (c *campaign) release(t *testing.T, d damage) {
	if d.release != "" {
		c.on(t, d.host, d.release)
	}
	c.muster(t, "apply", "--yes")
	if found := c.becomesGreen(t, 7*time.Minute); !found.green {
		t.Fatalf("the cluster has not recovered:\n%s", found.text)
	}
}
