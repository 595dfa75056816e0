// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/inventory"
)

var (
	// sshHost matches a line with names. ssh cannot list them.
	sshHost = regexp.MustCompile(`(?im)^[ \t]*Host[ \t=]+([^#\n]*[^#\s])`)
	// sshElsewhere matches a line that leads to other files or programs.
	sshElsewhere = regexp.MustCompile(`(?i)^\s*(Include[\s=]|Match\s.*\bexec\b)`)
	// notOption matches what ssh says about a line such as a warning of Vagrant, or an option of another system.
	notOption = regexp.MustCompile(`line (\d+): (Bad configuration option|no argument after keyword|invalid quotes)`)
)

// sshIgnored are options that muster does not need.
var sshIgnored = []string{
	"host", "userknownhostsfile", "passwordauthentication", "identitiesonly", "preferredauthentications", "loglevel",
	"forwardagent", "forwardx11", "pubkeyacceptedkeytypes", "pubkeyacceptedalgorithms", "hostkeyalgorithms", "updatehostkeys",
}

// sshOptions has the values of each option, by its name in lower case.
type sshOptions map[string][]string

func (o sshOptions) take(name string) string {
	defer delete(o, name)
	return strings.Join(o[name], " ")
}

// noUser is the user of a host for which the file has none.
const noUser = "unset-in-the-file"

// askSSH returns the options of a host as OpenSSH reads them from some lines. It runs no command of theirs, and looks up no name.
func askSSH(lines []string, host string) (sshOptions, error) {
	file, err := os.CreateTemp("", "ssh_config")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString(strings.Join(lines, "\n") + "\nMatch all\nUser " + noUser + "\n")
	shell, missing := exec.LookPath("false")
	if err := errors.Join(err, file.Close(), missing); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ssh", "-G", "-T", "-F", file.Name(), "-o", "CanonicalizeHostname=no", "--", host)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), "SHELL="+shell), &stderr
	out, err := cmd.Output()
	if err != nil && stderr.Len() == 0 {
		return nil, fmt.Errorf("run ssh, which reads this format: %w", err)
	} else if err != nil {
		said, _, _ := strings.Cut(strings.NewReplacer(file.Name()+": ", "", file.Name()+" ", "", "\r", "").Replace(stderr.String()), "\nterminating")
		return nil, errors.New(strings.TrimSpace(said))
	}
	options := sshOptions{}
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		options[name] = append(options[name], value)
	}
	return options, nil
}

// sshAlias is a name after Host that is not a pattern.
type sshAlias struct {
	name string
	line int
}

func (r *reading) sshAliases(lines []string) (all []sshAlias) {
	first := map[string]int{}
	for i, line := range lines {
		if sshElsewhere.MatchString(line) {
			r.Leave(fmt.Sprintf("line %d", i+1), "muster runs no command of a Match, and finds the hosts of an included file only if you import that, too")
		}
		m := sshHost.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		for name := range strings.FieldsSeq(strings.ReplaceAll(m[1], `"`, "")) {
			if first[name] > 0 && len(strings.Fields(m[1])) == 1 {
				r.Note(fmt.Sprintf("Host %s is on the lines %d and %d. It is one machine, with the first value of each option.", name, first[name], i+1))
			} else if first[name] == 0 && !strings.ContainsAny(name, "*?!") {
				all, first[name] = append(all, sshAlias{name, i + 1}), i+1
			}
		}
	}
	return all
}

// sshConfig reads an ssh_config(5), such as the output of `vagrant ssh-config`.
func (r *reading) sshConfig(text string) error {
	lines := strings.Split(text, "\n")
	aliases := r.sshAliases(lines)
	if len(aliases) > ansible.MaxHosts {
		return ansible.ErrTooManyHosts
	}
	defaults, err := askSSH(nil, "any")
	if err != nil {
		return err
	}
	if _, err := askSSH(lines, "any"); err != nil {
		for _, m := range notOption.FindAllStringSubmatch(err.Error(), -1) {
			if n, _ := strconv.Atoi(m[1]); n <= len(lines) { // digits by the expression
				r.Leave("line "+m[1], "ssh does not know it as an option")
				lines[n-1] = ""
			}
		}
	}
	machines := map[string]sshOptions{}
	for _, a := range aliases {
		if machines[a.name], err = askSSH(lines, a.name); err != nil {
			return err
		}
		maps.DeleteFunc(machines[a.name], func(name string, values []string) bool {
			return name != "hostname" && slices.Equal(values, defaults[name]) || slices.Contains(sshIgnored, name)
		})
	}
	r.sshMachines(aliases, machines)
	return nil
}

func (o sshOptions) hop() string {
	return bastionText(strings.Join(o["user"], ""), strings.Join(o["hostname"], ""), number(strings.Join(o["port"], "")))
}

func (r *reading) sshMachines(aliases []sshAlias, machines map[string]sshOptions) {
	bastions := map[string]bool{}
	for _, o := range machines {
		if jump := strings.Join(o["proxyjump"], ""); machines[jump] != nil {
			o["proxyjump"], bastions[jump] = []string{machines[jump].hop()}, true
		}
	}
	names, reached := map[string]bool{}, map[string]string{}
	var unaddressed []string
	for _, a := range aliases {
		o := machines[a.name]
		switch way := fmt.Sprint(o["hostname"], o["port"], o["proxyjump"], o["proxycommand"]); {
		case reached[way] != "":
			r.Leave(a.name, "it is another name of "+reached[way])
		case bastions[a.name] && slices.ContainsFunc(words(a.name), notNode.MatchString):
			if len(o["identityfile"]) > 0 {
				r.Leave("the key of the bastion "+a.name, "if it needs its own, write ssh.bastion as a mapping with `key`")
			}
		case slices.Equal(o["user"], []string{"git"}):
			r.Leave(a.name, notByName)
		default:
			h := r.host(nodeName(a.name))
			r.from(h, fmt.Sprintf("line %d", a.line))
			r.sshSettings(h, o)
			if names[h.Name], reached[way] = true, a.name; len(h.Address) == 0 {
				unaddressed = append(unaddressed, h.Name)
			}
		}
	}
	r.guessRoles(names)
	if len(unaddressed) > 0 {
		r.Leave("the addresses of "+strings.Join(unaddressed, ", "),
			"the file has only how this computer reaches them; write the address by which they reach each other as `address`. With Vagrant, give each a private_network")
	}
}

func (r *reading) sshSettings(h *draft.Host, o sshOptions) {
	h.SSH.Host, h.SSH.User, h.SSH.Port = o.take("hostname"), cmp.Or(o.take("user"), h.SSH.User), cmp.Or(number(o.take("port")), h.SSH.Port)
	if a, err := netip.ParseAddr(h.SSH.Host); err == nil && !a.IsLoopback() && len(h.Address) == 0 {
		h.Address = draft.Addresses{h.SSH.Host}
	}
	for _, key := range o["identityfile"] {
		if h.SSH.Key != "" && h.SSH.Key != key || strings.Contains(key, "%") {
			r.Leave("IdentityFile "+key, "if a host refuses the key that it has, write this one as ssh.key")
			continue
		}
		h.SSH.Key = key
		// `vagrant destroy` empties this directory, and the next machine has another host key.
		if strings.Contains(key, "/machines/") && path.Base(key) == "private_key" {
			h.SSH.KnownHosts = path.Join(path.Dir(key), "known_hosts")
		}
	}
	delete(o, "identityfile")
	if checks := o.take("stricthostkeychecking"); checks == "false" || checks == "accept-new" {
		r.Set(string(inventory.AcceptNew), "ssh", "firstContact")
	}
	if jump := o.take("proxyjump"); o.take("proxycommand") != "" || strings.Contains(jump, ",") {
		r.Leave("ProxyCommand, or a ProxyJump with several hops", "write the machines on the way as ssh.bastion")
	} else {
		h.SSH.Bastion = cmp.Or(jump, h.SSH.Bastion)
	}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		r.Leave(name, "")
	}
}
