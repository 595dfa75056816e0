// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/approver"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/templates"
)

// job is the probe of one service.
type job struct {
	try attempt
	// failure completes "UNIT is active, but". With a fault of its own it is a whole clause.
	failure string
	fault   fault.Code
}

type attempt func(context.Context, *host.Host) error

// jobs has an entry for each unit of package services. What needs several hosts, such as a pod's way to a new Service, is tested by
// internal/health.
var jobs = map[string]job{
	templates.EtcdService:              {try: answers(etcd.DefaultMetricsURL + "/readyz"), failure: "its member of etcd serves no consistent read", fault: fault.EtcdMember},
	templates.EventsService:            {try: reads(asAdmin, kube.In(kube.Events, kube.System)+"?limit=1"), failure: "Events cannot be read"},
	templates.APIServerService:         {try: reads(asAdmin, kube.Namespaces+"/"+kube.System), failure: "it returns no object"},
	templates.ControllerManagerService: {try: answers("https://127.0.0.1:10257/healthz"), failure: "its health check fails"},
	templates.SchedulerService:         {try: answers("https://127.0.0.1:10259/healthz"), failure: "its health check fails"},
	templates.ApproverService:          {try: reads(as("approver"), approver.HostsPath), failure: "it cannot read the hosts whose requests it approves"},
	templates.VIPService:               {try: virtualAddresses, failure: "api.vip accepts no connection"},
	templates.AddressesService:         {try: reads(as("addresses"), kube.Pods+"?limit=1"), failure: "it cannot read the pods that need addresses"},
	templates.BackupTimer:              {try: canStart(templates.BackupService, templates.BackupConfigPath), failure: "the next backup cannot start", fault: fault.BackupFails},
	templates.BalancerService:          {try: relays, failure: "it relays no request to an API server"},
	templates.ShimService:              {try: succeeds(templates.BinDir+"/containerd-shim-muster-v2", "status"), failure: "it does not answer"},
	templates.ImageGuardService:        {try: answers(templates.ImageGuardURL() + "/v2/"), failure: "it does not answer containerd"},
	templates.ContainerdService:        {try: servesCRI, failure: "its CRI does not work"},
	templates.KubeletService:           {try: answers(fmt.Sprintf("http://127.0.0.1:%d/healthz", units.KubeletHealthPort)), failure: "its health check fails"},
	templates.FlanneldService:          {try: hasSubnet, failure: "it has published no subnet for pods"},
	templates.ReconcilerService:        {try: reconciles, failure: "it does not check the pod network"},
	templates.ProxierService:           {try: answers("http://127.0.0.1:10256/livez"), failure: "it does not update its rules"},
	templates.KubeProxyService:         {try: answers("http://127.0.0.1:10256/livez"), failure: "it does not update its rules"},
	templates.NetworkPoliciesService:   {try: succeeds("nft", "--terse", "list", "table", "inet", "kube-network-policies"), failure: "NetworkPolicies may not be enforced here, as their rules cannot be listed", fault: fault.AddonDown},
	templates.VolumesService:           {try: greets(templates.VolumesPort), failure: "muster-volumes accepts no connection", fault: fault.VolumeBackup},
	templates.VolumeControllerService:  {try: reads(as("volume-controller"), kube.Volumes+"?limit=1"), failure: "muster-volume-controller cannot read the volumes", fault: fault.VolumeBackup},
	templates.SignerService:            {try: greets(templates.SignerPort), failure: "it does not answer"},
	workerpool.Unit:                    {try: runsPools, failure: "it does not keep the pools at their size"},
	templates.RenewTimer:               {try: reachesSigner, failure: "this host will not be able to renew its certificates", fault: fault.Renewal},
}

var (
	asAdmin   = as(pki.SuperAdmin().Name)
	asKubelet = step.AsKubelet()
)

// as returns the credentials of a client of the API server on the same host.
func as(name string) kube.Credentials {
	dir := templates.PKIDir + "/"
	return kube.Credentials{Server: fmt.Sprint("https://127.0.0.1:", units.APIPort), CA: dir + pki.Kubernetes.CertFile(), Cert: dir + name + ".crt", Key: dir + name + ".key"}
}

func reads(as kube.Credentials, path string) attempt {
	return func(ctx context.Context, h *host.Host) error {
		_, err := kube.Reader(ctx, h.API, as)(path)
		return err
	}
}

func relays(ctx context.Context, h *host.Host) error {
	if err := allServersDead(h); err != nil {
		return err
	}
	return reads(asKubelet, "/version")(ctx, h)
}

// allServersDead returns an error if the balancer reaches no API server. It would hold a request until one starts.
func allServersDead(h *host.Host) error {
	status, _ := readJSON[balancer.Status](h, templates.BalancerStatusPath) // the request decides without it
	alive := func(s balancer.ServerStatus) bool { return s.State != balancer.Dead }
	if len(status.Servers) == 0 || h.Now().Sub(status.Written) > time.Minute || slices.ContainsFunc(status.Servers, alive) {
		return nil
	}
	return fmt.Errorf("%s: %s", status.Servers[0].Address, status.Servers[0].Reason)
}

func succeeds(argv ...string) attempt {
	return func(ctx context.Context, h *host.Host) error {
		_, err := h.Exec.Run(ctx, nil, argv...)
		return err
	}
}

// unverified is for probes that send no secret and use no data. The controllers sign their own certificates.
var unverified = &tls.Config{InsecureSkipVerify: true}

func answers(url string) attempt {
	return func(ctx context.Context, h *host.Host) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		transport := http.Transport{DisableKeepAlives: true, DialContext: h.Net().Dial, TLSClientConfig: unverified.Clone()}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s returns %s", url, response.Status)
		}
		return nil
	}
}

// handshake needs an answer of the program itself, while the kernel alone accepts a connection.
func handshake(ctx context.Context, h *host.Host, to netip.AddrPort, config *tls.Config) error {
	conn, err := h.Net().Dial(ctx, "tcp", to.String())
	if err == nil {
		defer conn.Close()
		err = tls.Client(conn, config).HandshakeContext(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %s", to, diagnose.Reason(err))
	}
	return nil
}

func readJSON[T templates.VIP | renewal.Plan | reconciler.Report | balancer.Status | workerpool.Report](h *host.Host, path string) (value T, err error) {
	text, err := os.ReadFile(h.Path(path))
	if err != nil {
		return value, err
	}
	if err := json.Unmarshal(text, &value); err != nil {
		return value, fmt.Errorf("%s: %w", path, err)
	}
	return value, nil
}

func runsPools(_ context.Context, h *host.Host) error {
	report, err := readJSON[workerpool.Report](h, workerpool.ReportPath)
	switch age := h.Now().Sub(report.Checked); {
	case err != nil:
		return err
	case age > time.Minute:
		return fmt.Errorf("its last report is %s old", age.Round(time.Second))
	case report.Error != "":
		return errors.New(report.Error)
	}
	return nil
}

// canStart checks the files of a service that a timer starts.
func canStart(unit, config string) attempt {
	return func(_ context.Context, h *host.Host) error {
		for _, path := range []string{templates.UnitDir + "/" + unit, config} {
			if read(h, path) == "" {
				return fmt.Errorf("%s is missing or empty", path)
			}
		}
		return nil
	}
}

func virtualAddresses(ctx context.Context, h *host.Host) error {
	config, err := readJSON[templates.VIP](h, templates.VIPConfigPath)
	for _, a := range config.Addresses {
		err = cmp.Or(err, handshake(ctx, h, netip.AddrPortFrom(a, units.APIPort), unverified))
	}
	return err
}

func servesCRI(ctx context.Context, h *host.Host) error {
	status, err := cri.New(h.Path(templates.ContainerdSocket)).Status(ctx)
	if err == nil && status.Ready != "" {
		return errors.New(status.Ready)
	}
	return err
}

func hasSubnet(_ context.Context, h *host.Host) error {
	_, err := reconciler.Conflist(read(h, templates.FlannelSubnetEnv))
	return err
}

func reconciles(_ context.Context, h *host.Host) error {
	const silence = 5 * time.Minute // a round can take 30 s for each part
	report, err := readJSON[reconciler.Report](h, reconciler.ReportPath)
	if age := h.Now().Sub(report.Checked); err == nil && age > silence {
		return fmt.Errorf("its last check was %s ago", age.Round(time.Second))
	}
	return err
}

// forSigner selects the cluster's CA. A node presents its certificate, as the signer logs each client without one.
func forSigner(h *host.Host) *tls.Config {
	config := unverified.Clone()
	config.ServerName = renewal.ServerName(pki.Kubernetes)
	if pair, err := tls.LoadX509KeyPair(h.Path(asKubelet.Cert), h.Path(asKubelet.Key)); err == nil {
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// greets completes a TLS handshake with a port of the host's own address.
func greets(port uint16) attempt {
	return func(ctx context.Context, h *host.Host) error {
		first, _, _ := strings.Cut(field(h, facts.ClusterFile, "address"), ",")
		own, err := netip.ParseAddr(first)
		if err != nil {
			return fmt.Errorf("read the host's address in %s: %w", facts.ClusterFile, err)
		}
		return handshake(ctx, h, netip.AddrPortFrom(own, port), forSigner(h))
	}
}

// reachesSigner needs one control plane that would sign. Control planes sign their own certificates.
func reachesSigner(ctx context.Context, h *host.Host) error {
	plan, err := readJSON[renewal.Plan](h, templates.RenewalPath)
	if err != nil || len(plan.Signers) == 0 {
		return err
	}
	signers := renewal.WithListed(plan.Signers, h.Path(templates.BalancerMemoryPath))
	results := make(chan error, len(signers))
	for _, signer := range signers {
		go func() { results <- handshake(ctx, h, signer, forSigner(h)) }()
	}
	for range signers {
		if err = <-results; err == nil {
			break
		}
	}
	return err
}
