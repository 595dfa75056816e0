// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// addresses runs as a service on control planes.
func addresses(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("addresses", flag.ContinueOnError)
	server := flags.String("server", fmt.Sprintf("https://127.0.0.1:%d", units.APIPort), "API server")
	path := flags.String("config", templates.UnderlayPath, "file with the addresses")
	if err := flags.Parse(args); err != nil {
		return err
	}
	config, err := readConfig[templates.Underlay](*path)
	if err != nil {
		return err
	}
	a := underlay.Allocator{
		API: &local.API{Path: filepath.Clean}, As: credentials(*server, "addresses"), Network: config.Network, Logf: log.New(out, "", 0).Printf,
	}
	return a.Run(ctx)
}

// cni is the CNI plugin muster-underlay. The runtime runs it with a request in the environment.
func cni(_ context.Context, args []string, _ io.Reader, _ io.Writer) error {
	flags := flag.NewFlagSet("cni", flag.ContinueOnError)
	release := flags.Bool("release", false, "no longer answer for the pods of this host, and exit")
	if err := flags.Parse(args); err != nil {
		return err
	}
	config, err := readConfig[templates.Underlay](templates.UnderlayPath)
	if err != nil {
		return err
	}
	if !*release {
		underlay.Plugin{Config: config, API: &local.API{Path: filepath.Clean}, As: credentials("https://"+templates.LocalAPIAddress().String(), "flannel")}.Run()
		return nil
	}
	return underlay.Uplink(config).ReleaseAll()
}

func credentials(server, name string) kube.Credentials {
	return kube.Credentials{
		Server: server, CA: filepath.Join(agent.PKIDir, "ca.crt"), Cert: filepath.Join(agent.PKIDir, name+".crt"), Key: filepath.Join(agent.PKIDir, name+".key"),
	}
}

// readConfig reads a configuration that muster has written as JSON.
func readConfig[T any](path string) (config T, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return config, err
	}
	if err := json.Unmarshal(data, &config); err != nil {
		return config, fmt.Errorf("%s: %w", path, err)
	}
	return config, nil
}
