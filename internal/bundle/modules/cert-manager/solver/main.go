// SPDX-License-Identifier: Apache-2.0

// Command solver answers one HTTP-01 challenge of an ACME server (RFC 8555, section 8.3).
// cert-manager starts it in a pod on any node, so it is a small program of its own.
package main

import (
	"flag"
	"fmt"
	"log/slog"
	"os"

	"github.com/cert-manager/cert-manager/pkg/issuer/acme/http/solver"
	"github.com/go-logr/logr"
)

// The flags are those of buildDefaultPod in cert-manager's pkg/issuer/acme/http. SIGTERM ends
// the program at once: the challenge is over then.
func main() {
	var s solver.HTTP01Solver
	flag.IntVar(&s.ListenPort, "listen-port", 8089, "port for HTTP")
	flag.StringVar(&s.Domain, "domain", "", "name that is validated")
	flag.StringVar(&s.Token, "token", "", "token of the challenge")
	flag.StringVar(&s.Key, "key", "", "key authorization, which is the response")
	flag.Parse()
	fmt.Fprintln(os.Stderr, "solver:", s.Listen(logr.FromSlogHandler(slog.Default().Handler())))
	os.Exit(1)
}
