// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/daemon/vip"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// vipCommand keeps the API's addresses on one of the control planes, and runs as a
// service on each. SIGHUP, which systemd sends for a restart, ends it without a
// move of the addresses.
func vipCommand(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("vip", flag.ContinueOnError)
	path := flags.String("config", templates.VIPConfigPath, "file with the addresses and the control planes")
	certs := flags.String("pki", agent.PKIDir, "directory of ca.crt, vip.crt and vip.key")
	if err := flags.Parse(args); err != nil {
		return err
	}
	config, own, err := readVIP(*path)
	if err != nil {
		return err
	}
	ctx, restart := context.WithCancelCause(ctx)
	defer restart(nil)
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	go func() { <-hangup; restart(vip.ErrRestart) }()
	kernel, nat := vip.Linux{Own: own}, vip.NAT{Port: units.APIPort}
	resume, err := kernel.Holds(config.Addresses)
	if err == nil && !resume { // it has some of them if one was added to the configuration
		err = kernel.Release(config.Addresses)
	}
	if err != nil {
		return err
	}
	identity, err := vipIdentity(*certs, config.Host)
	if err != nil {
		return err
	}
	instance := vip.Instance{
		Host: config.Host, Addresses: config.Addresses, Port: templates.VIPPort,
		Local:    netip.AddrFrom4([4]byte{127, 0, 0, 1}),
		Identity: identity, Kernel: kernel, Health: vip.NewServers(units.APIPort, identity.Roots),
		Forwarder: nat, Resume: resume,
		Logf: log.New(out, "", 0).Printf,
	}
	for _, h := range config.Hosts {
		instance.Members = append(instance.Members, vip.Member(h))
	}
	// A process that was killed may have left rules. Without nftables the addresses move in each restart.
	if err := nat.Forward(nil, netip.Addr{}); err != nil {
		instance.Logf("%v", err)
		return instance.Run(ctx)
	}
	err = instance.Run(ctx)
	if errors.Is(context.Cause(ctx), vip.ErrRestart) {
		return err // forwarded connections need the table
	}
	return errors.Join(err, nat.Remove())
}

// readVIP returns the configuration and this host's own address.
func readVIP(path string) (templates.VIP, netip.Addr, error) {
	config, err := readConfig[templates.VIP](path)
	if err != nil {
		return config, netip.Addr{}, err
	}
	i := slices.IndexFunc(config.Hosts, func(h templates.VIPHost) bool { return h.Name == config.Host })
	if i < 0 {
		return config, netip.Addr{}, fmt.Errorf("%s: this host, %q, is not one of its control planes: run `muster apply` to write the file again", path, config.Host)
	}
	return config, config.Hosts[i].Address, nil
}

func vipIdentity(dir, host string) (*vip.Identity, error) {
	r := pki.VIP(host)
	renewed := vip.Reload(filepath.Join(dir, r.CertFile()), filepath.Join(dir, r.KeyFile()))
	pair, err := renewed()
	if err != nil {
		return nil, err
	}
	trusted := vip.ReloadRoots(filepath.Join(dir, r.CA.CertFile()))
	roots, err := trusted()
	if err != nil {
		return nil, err
	}
	return &vip.Identity{Certificate: *pair, Renewed: renewed, Roots: roots, Trusted: trusted}, nil
}
