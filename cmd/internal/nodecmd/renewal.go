// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// sign runs as a service on control planes.
func sign(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("sign", flag.ContinueOnError)
	listen := flags.String("listen", fmt.Sprintf("127.0.0.1:%d", templates.SignerPort), "address and port")
	if err := flags.Parse(args); err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", *listen)
	if err != nil {
		return err
	}
	h := &host.Host{Root: "/", Now: time.Now}
	s := renewal.Signer{
		Host: h, Logf: log.New(out, "", 0).Printf, RevocationsOf: renewal.RevocationsOf(h, fmt.Sprintf("https://127.0.0.1:%d", units.APIPort)),
	}
	return s.Serve(ctx, listener)
}

// renew runs a few times a day on every host.
func renew(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("renew", flag.ContinueOnError)
	file := flags.String("config", templates.RenewalPath, "the certificates, and who renews them")
	if err := flags.Parse(args); err != nil {
		return err
	}
	data, err := os.ReadFile(*file)
	if err != nil {
		return err
	}
	var plan renewal.Plan
	if err := json.Unmarshal(data, &plan); err != nil {
		return fmt.Errorf("%s: %w: run `muster apply` to write the file again", *file, err)
	}
	plan.Signers = renewal.WithListed(plan.Signers, templates.BalancerMemoryPath)
	api := &local.API{}
	h := &host.Host{Root: "/", Units: &local.Systemd{}, Exec: local.Exec{}, API: api, Now: time.Now}
	api.Path = h.Path
	err = renewal.Renewer{Host: h, Plan: plan, Logf: log.New(out, "", 0).Printf}.Run(ctx)
	return errors.Join(err, renewal.Save(h, err))
}

// certificates prints what it can read, also beside an error.
func certificates(_ context.Context, args []string, _ io.Reader, out io.Writer) error {
	if err := flag.NewFlagSet("certificates", flag.ContinueOnError).Parse(args); err != nil {
		return err
	}
	report, err := renewal.Read(&host.Host{Root: "/", Now: time.Now})
	return errors.Join(err, json.NewEncoder(out).Encode(report))
}
