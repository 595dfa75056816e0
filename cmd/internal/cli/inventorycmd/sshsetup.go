// SPDX-License-Identifier: Apache-2.0

package inventorycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

type sshSetupOptions struct{ session.Flags }

// NewSSHSetupCommand returns the command ssh-setup.
func NewSSHSetupCommand() *cobra.Command {
	var o sshSetupOptions
	cmd := &cobra.Command{
		Use:     "ssh-setup [HOST...]",
		Short:   "Install your SSH key on hosts, with a password",
		Example: "muster ssh-setup",
		Long: "Set up SSH key authentication on the hosts. muster shows any host keys that are not in known_hosts, and adds them after you confirm.\n\n" +
			"For the hosts that accept none of your keys, muster asks once for a password, installs your public key and tests the login. " +
			"If you have no SSH key, muster creates one. Hosts that already accept your key are not changed.",
		RunE: console.RunE(o.run),
	}
	o.AddFile(cmd)
	session.AddConnection(cmd)
	return cmd
}

func (o *sshSetupOptions) run(ctx context.Context, s console.Streams, names []string) error {
	inv, _, err := inventoryfile.ReadInstalled(o.File)
	if err != nil {
		return err
	}
	if err := cluster.Validate(inv, cluster.Converge{Hosts: names}); err != nil {
		return err
	}
	hosts := inv.Hosts
	if len(names) > 0 {
		hosts = slices.DeleteFunc(slices.Clone(hosts), func(h inventory.Host) bool { return !slices.Contains(names, h.Name) })
	}
	options, err := session.SSHOptions(ctx, s)
	if err != nil {
		return err
	}
	return sshSetup{s, options}.run(ctx, hosts)
}

// sshSetup gets the operator's key into hosts.
type sshSetup struct {
	console.Streams
	options ssh.Options
}

// passwordTries is how often a password is asked for.
const passwordTries = 3

func (s sshSetup) run(ctx context.Context, hosts []inventory.Host) error {
	errs, err := s.meet(ctx, hosts)
	if err != nil {
		return err
	}
	var closed []inventory.Host
	var others []error
	for i, err := range errs {
		var auth *ssh.AuthError
		switch {
		case err == nil:
			fmt.Fprintf(s.Out, "%s: your key lets you in\n", hosts[i].Name)
		case errors.As(err, &auth) && auth.TakesPassword() && !auth.Bastion:
			closed = append(closed, hosts[i])
		default:
			others = append(others, &cluster.HostError{Host: hosts[i].Name, Err: err})
		}
	}
	return errors.Join(append(others, s.install(ctx, closed))...)
}

// enter logs in with a key and becomes root.
func (s sshSetup) enter(ctx context.Context, host inventory.Host) error {
	c, err := ssh.Dial(ctx, host, s.options)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Run(ctx, remote.Cmd{Argv: []string{"true"}})
	return err
}

// meet tries all hosts until the key of each is known, or its bastions', which
// come first. It returns what became of each host.
func (s sshSetup) meet(ctx context.Context, hosts []inventory.Host) ([]error, error) {
	for {
		errs := side(hosts, func(h inventory.Host) error { return s.enter(ctx, h) })
		var unknown []*ssh.HostKeyUnknownError
		for _, err := range errs {
			var u *ssh.HostKeyUnknownError
			if errors.As(err, &u) && !slices.ContainsFunc(unknown, func(o *ssh.HostKeyUnknownError) bool { return o.Address == u.Address }) {
				unknown = append(unknown, u)
			}
		}
		if len(unknown) == 0 {
			return errs, nil
		}
		if err := s.confirm(ctx, unknown); err != nil {
			return nil, err
		}
	}
}

// confirm has the operator compare keys, and makes them known.
func (s sshSetup) confirm(ctx context.Context, unknown []*ssh.HostKeyUnknownError) error {
	fmt.Fprintln(s.Out, "These machines are not in known_hosts. They show:")
	for _, u := range unknown {
		fmt.Fprintf(s.Out, "  %s  %s\n", u.Address, u.Fingerprint)
	}
	console.PrintFolded(s.Out, "On the machine's own console, `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` prints the right one (other types likewise).")
	if !console.OnTerminal() {
		return fmt.Errorf("unknown host keys can only be confirmed in a terminal: in a script, add them to %s first, for example with ssh-keyscan", unknown[0].File)
	}
	answer, err := console.AskLine(ctx, "Are all of them right (yes/no)? ")
	if err != nil {
		return err
	}
	if !strings.EqualFold(answer, "yes") {
		return errors.New("the host keys were not confirmed; nothing was changed")
	}
	var errs []error
	for _, u := range unknown {
		errs = append(errs, u.Accept())
	}
	return errors.Join(errs...)
}

// install asks for a password until it has opened all hosts.
func (s sshSetup) install(ctx context.Context, hosts []inventory.Host) error {
	var done []error
	for try := 1; len(hosts) > 0; try++ {
		var names []string
		lines := make(map[string]string, len(hosts))
		for _, h := range hosts {
			line, made, err := ssh.PublicKey(ctx, h, s.options)
			if err != nil {
				return &cluster.HostError{Host: h.Name, Err: err}
			}
			if made != "" {
				fmt.Fprintf(s.Out, "made the key %s\n", made)
			}
			lines[h.Name] = line
			names = append(names, h.Name)
		}
		password, err := console.AskSecret(ctx, fmt.Sprintf("Password for %s: ", strings.Join(names, ", ")))
		if err != nil {
			return err
		}
		entering := s
		if sudo, err := ssh.NewSudoPassword(string(password)); err == nil && !session.SudoPassword.Given() {
			entering.options.Sudo = sudo // sudo wants the user's own password
		}
		errs := side(hosts, func(h inventory.Host) error { return entering.installKey(ctx, h, string(password), lines[h.Name]) })
		clear(password)
		var again []inventory.Host
		for i, err := range errs {
			var auth *ssh.AuthError
			switch {
			case err == nil:
				fmt.Fprintf(s.Out, "%s: your key is installed and lets you in\n", hosts[i].Name)
			case errors.As(err, &auth) && auth.Password && try < passwordTries:
				fmt.Fprintf(s.Err, "%s: the password was refused\n", hosts[i].Name)
				again = append(again, hosts[i])
			default:
				done = append(done, &cluster.HostError{Host: hosts[i].Name, Err: err})
			}
		}
		hosts = again
	}
	return errors.Join(done...)
}

// choosingKey is held while a key may be created: hosts share its file.
var choosingKey sync.Mutex

// installKey installs a key and tries it. If the host refuses an ed25519 key, as in FIPS
// mode, it gets one of another type.
func (s sshSetup) installKey(ctx context.Context, h inventory.Host, password, line string) error {
	if err := ssh.InstallKey(ctx, h, s.options, password, line); err != nil {
		return err
	}
	refused := s.enter(ctx, h)
	if kind, _, _ := strings.Cut(line, " "); !errtree.Has[*ssh.AuthError](refused) || !strings.Contains(kind, "ed25519") {
		return installed(refused)
	}
	choosingKey.Lock()
	line, made, err := ssh.PublicKeyForFIPS(ctx, h, s.options)
	if made != "" && err == nil {
		fmt.Fprintf(s.Out, "made the key %s, as %s refuses ed25519\n", made, h.Name)
	}
	choosingKey.Unlock()
	if err != nil {
		return fmt.Errorf("%s; otherwise %w", err.Error(), installed(refused))
	}
	if err := ssh.InstallKey(ctx, h, s.options, password, line); err != nil {
		return err
	}
	return installed(s.enter(ctx, h))
}

// installed explains what keeps muster out of a host after the key was
// installed there.
func installed(err error) error {
	var auth *ssh.AuthError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &auth):
		return fmt.Errorf("the key is in ~%s/.ssh/authorized_keys now, but sshd does not accept it: check AuthorizedKeysFile and PubkeyAuthentication in sshd_config there: %w",
			auth.User, err)
	}
	return fmt.Errorf("your key is installed, and this is left to do: %w", err)
}

// side does all hosts side by side and returns their errors in order.
func side(hosts []inventory.Host, do func(inventory.Host) error) []error {
	errs := make([]error, len(hosts))
	var all sync.WaitGroup
	gate := make(chan struct{}, 64)
	for i, h := range hosts {
		all.Go(func() {
			gate <- struct{}{}
			defer func() { <-gate }()
			errs[i] = do(h)
		})
	}
	all.Wait()
	return errs
}
