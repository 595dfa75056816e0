// SPDX-License-Identifier: Apache-2.0

// Command node-exporter serves the metrics of one node. It has the collectors of
// github.com/prometheus/node_exporter. That project's own program differs:
//
//   - It does not know muster's services. This one reports which of them run, and what they write to
//     /run/muster and /etc/kubernetes/pki.
//   - etcd and the service proxy serve their metrics without authentication, and therefore only to
//     their own host. This one relays them to clients with a certificate.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/node_exporter/collector"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "node-exporter:", err)
		os.Exit(1)
	}
}

// run serves metrics until ctx ends. The collectors have declared their flags with kingpin, and only
// those run that a flag names.
func run(ctx context.Context, args []string) error {
	app := kingpin.CommandLine
	listen := app.Flag("listen", "Address of the server.").Required().String()
	host := app.Flag("host", "Directory with the host's file system.").Default("/host").String()
	relayed := app.Flag("relay", "Path of a service's metrics, and their URL on this host: /etcd=http://127.0.0.1:2381/metrics (repeatable).").StringMap()
	var files tlsFiles
	app.Flag("tls-cert", "File with the certificate.").Required().StringVar(&files.cert)
	app.Flag("tls-key", "File with its key.").Required().StringVar(&files.key)
	app.Flag("client-ca", "File with the CA of clients.").Required().StringVar(&files.clientCA)
	client := app.Flag("client", "Common name of the client that may read metrics.").Required().String()
	if _, err := app.Parse(args); err != nil {
		return err
	}
	own, err := collected(*host)
	if err != nil {
		return err
	}
	pages := http.NewServeMux()
	pages.Handle("GET /metrics", own)
	for path, url := range *relayed {
		relay, err := relay(url)
		if err != nil {
			return err
		}
		pages.Handle("GET "+path, relay)
	}
	return serve(ctx, *listen, files, authenticated(*client, pages))
}

// collected returns the handler for the metrics of the host and of this program.
func collected(host string) (http.Handler, error) {
	collector.DisableDefaultCollectors()
	log := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	node, err := collector.NewNodeCollector(slog.New(log))
	if err != nil {
		return nil, fmt.Errorf("create the collectors: %w", err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(node, services(host), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	all := prometheus.Gatherers{registry, prometheus.GathererFunc(services(host).backups)}
	return promhttp.HandlerFor(all, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log, slog.LevelError), ErrorHandling: promhttp.ContinueOnError}), nil
}
