// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// remedyCommand matches a remedy that begins with a command of muster, or with one for a host.
var remedyCommand = regexp.MustCompile("next: `(?:muster ((?:apply|undo)[^`]*)`|([^`]*)` on (\\S+))")

// first returns the first cause with its remedy and without its symptoms, or "".
func (r healthReport) first() string {
	cause, _, _ := strings.Cut(cmp.Or(r.causes...), "symptoms:")
	return strings.TrimPrefix(cause, "warning: ")
}

// damage tests faults of one host. If the judge passes with all of them together, none of them can be falsely green.
// Otherwise one may hide that status misses another, so each half is tested again.
func (c *campaign) damage(t *testing.T, group ...damage) {
	if !c.damageTogether(t, group) {
		c.damage(t, group[:len(group)/2]...)
		c.damage(t, group[len(group)/2:]...)
	}
}

// damageTogether injects faults, compares `muster status` with the judge, and follows the first remedy. It reports whether that was conclusive.
func (c *campaign) damageTogether(t *testing.T, group []damage) bool {
	if group = c.inject(t, group); len(group) == 0 {
		return true
	}
	d, applied := group[0], false
	defer func() { c.release(t, group, applied) }()

	var grace time.Duration
	if len(group) > 1 { // only a group needs the judge's result when status is red
		grace = 15 * time.Second
	}
	found, works := c.judged(t, grace)
	// A host that has just booted may still be starting its services.
	for begun := time.Now(); d.reboot && !found.green && !d.explainedBy(found.first()) && time.Since(begun) < time.Minute; {
		found, works = c.judged(t, 0)
	}
	// A test that was cut short has this remedy, and its repetition shows what the fault does.
	for begun := time.Now(); strings.Contains(found.first(), "next: run `muster status` again") && time.Since(begun) < time.Minute; {
		t.Log(found.text)
		found, works = c.judged(t, grace)
	}
	t.Log(found.text)
	if !strings.Contains(strings.Join(found.causes, " "), d.named) {
		t.Errorf("status does not say %q", d.named)
	}
	if found.green && len(found.causes) == 0 {
		c.count(t, len(group), "no effect, or healed by itself")
		return true
	}
	// An object belongs to no host.
	if hosts, _, _ := strings.Cut(found.first(), ":"); !strings.Contains(hosts, d.host) && !strings.Contains(d.name, " object ") {
		t.Errorf("the first cause is on %q, and the fault on %s", hosts, d.host)
	}
	outcome := "an error, healed "
	if found.green {
		outcome = "a warning, healed "
	}
	how, applied, err := c.follow(t, group, found.first())
	if err == nil {
		err = c.awaitHealed(t)
	}
	if err != nil {
		c.count(t, len(group), "not healed")
		t.Fatal(err)
	}
	if !works && len(group) > 1 {
		return false
	}
	c.count(t, len(group), outcome+how)
	return true
}

// awaitHealed waits until the judge passes, and status has neither an error nor a warning.
func (c *campaign) awaitHealed(t *testing.T) error {
	for deadline := time.Now().Add(time.Minute); ; {
		found, _ := c.judged(t, 0)
		if found.green && len(found.causes) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the first remedy has not healed the cluster:\n%s", found.text)
		}
	}
}

// inject returns the faults that the machine can have.
func (c *campaign) inject(t *testing.T, group []damage) (injected []damage) {
	host := group[0].host
	var script []string
	for _, d := range group {
		if line := fmt.Sprintf("(%s) >&2 && echo '%s.'", d.inject, d.name); d.path == "" {
			script = slices.Insert(script, 0, line) // it may need one of the files
		} else {
			script = append(script, line)
		}
	}
	out := c.on(t, host, strings.Join(script, "\n")+"\nsync")
	t.Logf("injected at %s:\n%s", time.Now().Format(time.TimeOnly), out)
	for _, d := range group {
		switch {
		case strings.Contains(out, d.name+"."):
			injected = append(injected, d)
		case d.named != "": // unlike a generated fault, a known one always applies
			t.Fatal("the fault cannot be injected")
		default:
			c.count(t, 1, "not possible on this machine")
		}
	}
	if len(injected) > 0 && injected[0].reboot {
		must(t, c.lab.Kill(t.Context(), host))
		must(t, c.lab.Start(t.Context(), host))
		must(t, c.lab.WaitSSH(t.Context(), host))
		c.on(t, host, "timeout 20 systemctl is-system-running --wait; true")
	}
	return injected
}

// judged runs `muster status` beside the judge, and ends the test if status is falsely green. Once status has found an error,
// the judge is cancelled after the grace period.
func (c *campaign) judged(t *testing.T, grace time.Duration) (found healthReport, works bool) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var asked sync.WaitGroup
	asked.Go(func() {
		if found = c.report(t); !found.green {
			time.AfterFunc(grace, cancel)
		}
	})
	err := c.judge(ctx, t)
	asked.Wait()
	if found.green && err != nil { // the fault may have taken effect between the two
		t.Logf("the judge fails: %v", err)
		if found = c.report(t); found.green {
			c.count(t, 1, "falsely green")
			t.Fatal(found.text)
		}
	}
	return found, err == nil
}

// explainedBy reports whether the remedy of a cause is `muster apply`, or describes the repair by hand.
func (d damage) explainedBy(cause string) bool {
	return strings.Contains(cause, "next: `muster apply`") || d.advisedBy(cause)
}

func (d damage) advisedBy(cause string) bool {
	return d.advice != "" && regexp.MustCompile(d.advice).MatchString(cause)
}

// follow does what the remedy of a cause says. It returns how, and whether that included `muster apply`.
func (c *campaign) follow(t *testing.T, group []damage, cause string) (how string, applied bool, err error) {
	command := remedyCommand.FindStringSubmatch(cause)
	advised := slices.DeleteFunc(slices.Clone(group), func(d damage) bool { return !d.advisedBy(cause) })
	how = "by the command"
	var args []string
	switch {
	case len(advised) > 0:
		how = "by hand, as advised"
		c.repair(t, advised)
		if strings.Contains(cause, "run `muster apply`") {
			args = []string{"apply"}
		}
	case command == nil:
		err = errors.New("the first remedy does not fit the fault")
	case command[1] != "":
		args = strings.Fields(command[1])
	default:
		_, err = c.hosts.Run(t.Context(), command[3], command[2])
		if err == nil && strings.Contains(cause, "; then run `muster apply`") {
			args = []string{"apply"}
		}
	}
	if args == nil {
		return how, false, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), slowest*time.Minute/2)
	defer cancel()
	r := c.runIn(ctx, t, "", nil, "muster", append(args, "--yes")...)
	t.Log(r)
	if r.code != 0 {
		err = errors.New("the first remedy has failed")
	}
	return how, slices.Equal(args, []string{"apply"}), err
}

// repair does by hand what is left to do.
func (c *campaign) repair(t *testing.T, group []damage) {
	script := "true"
	for _, d := range group {
		script += "\n" + d.release
	}
	c.on(t, group[0].host, script)
}

// release leaves a healthy cluster for the next fault. After a remedy with `muster apply`, awaitHealed has checked that.
func (c *campaign) release(t *testing.T, group []damage, applied bool) {
	c.broken = true
	c.repair(t, group)
	if !applied || t.Failed() {
		c.muster(t, "apply", "--yes")
		if found := c.becomesGreen(t, 2*time.Minute); !found.green {
			t.Fatal(found.text)
		}
	}
	c.broken = false
}
