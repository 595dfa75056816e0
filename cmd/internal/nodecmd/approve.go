// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"path/filepath"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/approver"
	"github.com/muster-project/muster/internal/daemon/contact"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
)

// approve runs as a service on control-plane hosts, for kubelets rotate their
// serving certificates as long as the cluster lives.
func approve(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("approve", flag.ContinueOnError)
	server := flags.String("server", fmt.Sprintf("https://127.0.0.1:%d", units.APIPort), "API server")
	cert := flags.String("cert", agent.PKIDir+"/approver.crt", "client certificate")
	key := flags.String("key", agent.PKIDir+"/approver.key", "its key")
	if err := flags.Parse(args); err != nil {
		return err
	}
	logger := log.New(out, "", 0)
	a := approver.Approver{
		API:   &local.API{Path: func(p string) string { return p }},
		As:    kube.Credentials{Server: *server, CA: filepath.Join(agent.PKIDir, "ca.crt"), Cert: *cert, Key: *key},
		Logf:  logger.Printf,
		Retry: time.Second,
	}
	keeper := contact.Keeper{API: a.API, As: a.As, Log: logger}
	go keeper.Run(ctx)
	return a.Run(ctx)
}
