// SPDX-License-Identifier: Apache-2.0

// Package daemon is the program muster-proxier.
package daemon

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"k8s.io/klog/v2"

	"github.com/muster-project/muster/internal/daemon/proxier/kernel"
	"github.com/muster-project/muster/internal/daemon/proxier/neighbours"
	"github.com/muster-project/muster/internal/version"
)

// options has the values of the flags.
type options struct {
	config   string
	hostname string
	nodeIPs  string
	stateDir string
	cleanup  bool
	handOver bool // to another service proxy, and exit
	version  bool

	integrate bool // accept Services in other firewalls
	calico    bool // create an empty kube-ipvs0
	clear     bool // remove what kube-proxy left, and exit

	localAPI uint   // port
	endpoint string // of the API, for clients outside
}

func parseArgs(args []string, errOut io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("muster-proxier", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.StringVar(&o.config, "config", "", "`file` with a KubeProxyConfiguration (kubeproxy.config.k8s.io/v1alpha1) of any mode")
	flags.StringVar(&o.hostname, "hostname-override", "", "this Node's `name`; otherwise that of the configuration or the host")
	flags.StringVar(&o.nodeIPs, "node-ip", "", "this node's `addresses`, at most one per family, with commas; otherwise the Node's InternalIPs")
	flags.StringVar(&o.stateDir, "state-dir", "/run/muster/proxier", "`directory` for previous settings; a reboot must clear it")
	flags.BoolVar(&o.cleanup, "cleanup", false, "remove everything that this program configured in the kernel, and exit")
	flags.BoolVar(&o.handOver, "hand-over", false, "leave new connections to another service proxy, which has to serve already; "+
		"wait until this program's own connections have ended, then do --cleanup")
	flags.BoolVar(&o.integrate, "firewall-integration", false, "add static rules that accept Services to firewalls of this host that drop by policy")
	flags.BoolVar(&o.calico, "compat-calico", false, "create an empty interface kube-ipvs0, by which Calico detects that IPVS handles Services")
	flags.BoolVar(&o.clear, "clear-kube-proxy", false, "remove what kube-proxy left, and exit; the running program does so itself if its privileges suffice")
	flags.UintVar(&o.localAPI, "local-api-port", 0, "`port` of this node's own balancer of API servers, which the Service kubernetes leads to then")
	flags.StringVar(&o.endpoint, "api-endpoint", "", "`address` or name by which clients outside the cluster reach the API; no Service gets it")
	flags.BoolVar(&o.version, "version", false, "print the version and exit")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("%q: this program takes flags only", flags.Arg(0))
	}
	return o, nil
}

// Main runs the program, and returns its exit code.
func Main() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "muster-proxier:", err)
		return 1
	}
	return 0
}

// run executes the program.
func run(ctx context.Context, args []string, _ io.Reader, out, errOut io.Writer) error {
	o, err := parseArgs(args, errOut)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case o.version:
		_, err := fmt.Fprintln(out, version.Version)
		return err
	case o.cleanup:
		return cleanUp(ctx, o.stateDir)
	case o.handOver:
		return handOver(ctx, retiringKernel{o.stateDir}, slog.New(slog.NewTextHandler(errOut, nil)))
	case o.clear:
		return clearKubeProxy(ctx, o, slog.New(slog.NewTextHandler(errOut, nil)))
	}
	saveMemory()
	cfg, data, err := readConfig(o)
	if err != nil {
		return err
	}
	log := logger(cfg, errOut)
	klog.SetSlogLogger(log)
	cfg.log(log, o.config)
	if err := adjustOOM(cfg.oomScoreAdj); err != nil {
		log.Warn("the kernel may kill this program first if memory runs out", "error", err)
	}
	server, err := connect(cfg.client)
	if err != nil {
		return err
	}
	server.endpoint = o.endpoint
	presence, err := present(o.stateDir)
	if err != nil {
		return err
	}
	defer presence.Close()
	how := cfg.rules
	how.StateDir = o.stateDir
	k, err := kernel.Open(how)
	if err != nil {
		return err
	}
	ticks := time.NewTicker(configTick)
	defer ticks.Stop()
	watch := configWatch{path: o.config, now: data, log: log, ticks: ticks.C, check: func(data []byte) error {
		_, err := o.parse(data)
		return err
	}}
	s := service{config: cfg, api: server, kernel: k, host: realKernel(o.stateDir), log: log, notify: systemd{},
		reload: watch.run, handover: fromKubeProxy(how, cfg.exclude, o, log), neighbours: newConflictWatcher(o, log)}
	return errors.Join(s.run(ctx), k.Close())
}

func logger(c config, out io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: slog.LevelInfo}
	if c.debug {
		options.Level = slog.LevelDebug
	}
	if c.logJSON {
		return slog.New(slog.NewJSONHandler(out, options))
	}
	return slog.New(slog.NewTextHandler(out, options))
}

// log logs once which settings in the file have no effect, or another one than
// with kube-proxy.
func (c config) log(log *slog.Logger, file string) {
	if len(c.ignored) > 0 {
		log.Warn("settings without effect here", "file", file, "ignored", strings.Join(c.ignored, "; "))
	}
	if len(c.notes) > 0 {
		log.Warn("different from kube-proxy", "file", file, "notes", strings.Join(c.notes, "; "))
	}
}

// cleanUp implements --cleanup.
func cleanUp(ctx context.Context, stateDir string) error {
	presence, err := absent(stateDir)
	if err != nil {
		return fmt.Errorf("nothing was cleaned up: %w", err)
	}
	if presence != nil {
		defer presence.Close()
	}
	err = errors.Join(kernel.CleanUp(ctx, stateDir), neighbours.Remove(), neighbours.RemoveDevice())
	if err == nil {
		os.Remove(stateDir) // fails if the directory is not empty
	}
	return err
}

// adjustOOM sets the OOM score of this program; nil leaves it unchanged.
func adjustOOM(score *int32) error {
	if score == nil {
		return nil
	}
	return os.WriteFile("/proc/self/oom_score_adj", []byte(strconv.Itoa(int(*score))), 0o644)
}

// readConfig parses the file, and also returns its content.
func readConfig(o options) (config, []byte, error) {
	if o.config == "" {
		return config{}, nil, errors.New("--config names no file: a KubeProxyConfiguration, such as config.conf in the ConfigMap kube-system/kube-proxy")
	}
	data, err := os.ReadFile(o.config)
	if err != nil {
		return config{}, nil, fmt.Errorf("read the configuration: %w", err)
	}
	cfg, err := o.parse(data)
	return cfg, data, err
}

// parse parses the content of the file and applies the flags.
func (o options) parse(data []byte) (config, error) {
	cfg, err := parseConfig(data, host{name: os.Hostname, cpus: cpus()})
	if err != nil {
		return config{}, fmt.Errorf("%s:\n%w", o.config, err)
	}
	if o.hostname != "" {
		cfg.Node = strings.ToLower(o.hostname) // as kube-proxy does
	}
	for text := range strings.SplitSeq(o.nodeIPs, ",") {
		if text == "" {
			continue
		}
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return config{}, fmt.Errorf("--node-ip: %w", err)
		}
		cfg.nodeAddrs = append(cfg.nodeAddrs, addr.Unmap())
	}
	cfg.nodeAddrs = primary(cfg.nodeAddrs)
	if o.localAPI > math.MaxUint16 {
		return config{}, fmt.Errorf("--local-api-port: invalid port %d", o.localAPI)
	}
	cfg.LocalAPIPort = uint16(o.localAPI)
	return cfg, nil
}

// cpus returns the number of the machine's processors. In a container with fewer,
// the Go runtime's number would be too low (kubernetes/kubernetes#99225).
func cpus() int {
	found, err := filepath.Glob("/sys/devices/system/cpu/cpu[0-9]*")
	if err != nil || len(found) == 0 {
		return runtime.NumCPU()
	}
	return len(found)
}
