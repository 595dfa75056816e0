// SPDX-License-Identifier: Apache-2.0

// Command distribution is the registry of a cluster: the handlers and the storage of
// github.com/distribution/distribution, on a directory. That project's own program differs:
//
//   - It reads its certificate only when it starts, and would serve an expired one after a renewal.
//   - Whoever may pull may push. Here a client needs a certificate of the cluster's CA to pull, and
//     one of certain groups to change images.
//   - It has to be stopped while unused layers are deleted. This one deletes them when no client has
//     changed an image for an hour.
//   - It is the mirror of one registry at most. This one is a mirror of all, with the images that were pushed.
//   - It does not record the names of its images in the Kubernetes API, where nodes find them while it is down.
//   - It has the clients of the storage of three clouds, which make it three times as large.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/distribution/distribution/v3/configuration"
	"github.com/distribution/distribution/v3/registry/handlers"
	"github.com/distribution/distribution/v3/registry/storage/driver/filesystem"
	"github.com/sirupsen/logrus"
)

// idle is how long no image has changed when unused layers are deleted. A client that uploads the
// layers of an image, and then the image, needs less.
const idle = time.Hour

func main() {
	directory := flag.String("directory", "/data", "directory with the images")
	listen := flag.String("listen", ":5000", "address for HTTPS")
	groups := flag.String("publishers", "", "groups whose clients may change images, separated by commas")
	var c certificates
	flag.StringVar(&c.cert, "cert", "/tls/tls.crt", "certificate")
	flag.StringVar(&c.key, "key", "/tls/tls.key", "its key")
	flag.StringVar(&c.clientCA, "client-ca", "/config/ca.crt", "CAs of the clients")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	names := record{
		server:  "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		account: "/var/run/secrets/kubernetes.io/serviceaccount",
	}
	err := serve(ctx, *listen, newStore(*directory, strings.Split(*groups, ","), names), c)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "distribution:", err)
		os.Exit(1)
	}
}

// newStore returns the registry on a directory, without its TLS.
func newStore(directory string, publishers []string, names record) *store {
	logrus.SetLevel(logrus.WarnLevel) // the handlers log every request
	config := &configuration.Configuration{
		Storage: configuration.Storage{
			"filesystem": {"rootdirectory": directory},
			"delete":     {"enabled": true},
			// A cache would still have the layers that were deleted.
			"maintenance": {"uploadpurging": map[any]any{"enabled": false}},
		},
		Catalog: configuration.Catalog{MaxEntries: 1000},
	}
	config.HTTP.Secret, config.HTTP.RelativeURLs = rand.Text(), true
	return &store{
		images: handlers.NewApp(context.Background(), config), publishers: publishers, record: names,
		driver: filesystem.New(filesystem.DriverParameters{RootDirectory: directory, MaxThreads: 100}),
		free:   func() (uint64, error) { return free(directory) },
	}
}

func free(directory string) (uint64, error) {
	var fs syscall.Statfs_t
	err := syscall.Statfs(directory, &fs)
	return fs.Bavail * uint64(fs.Bsize), err
}

// refreshRecord records all images, and returns how long to wait until the next time.
func refreshRecord(ctx context.Context, s *store) time.Duration {
	if err := s.recordAll(ctx); err != nil {
		slog.Error("record the names of the images", "error", err)
		return 5 * time.Second
	}
	return 10 * time.Minute
}

// serve answers requests until ctx ends, and then completes those that it has begun.
func serve(ctx context.Context, listen string, s *store, c certificates) error {
	server := http.Server{Addr: listen, Handler: s, TLSConfig: c.server(), ReadHeaderTimeout: 10 * time.Second}
	// A registry that is ready has recorded its images, unless the API is down: nodes need the images then, too.
	recordAgain := time.After(refreshRecord(ctx, s))
	ended := make(chan error, 1)
	go func() { ended <- server.ListenAndServeTLS("", "") }()
	tick := time.NewTicker(idle / 6)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-recordAgain:
			recordAgain = time.After(refreshRecord(ctx, s))
		case <-tick.C:
			if err := s.collect(ctx, time.Now().Add(-idle)); err != nil {
				slog.Error("delete unused layers", "error", err)
			}
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			if err := server.Shutdown(last); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			return server.Close()
		}
	}
}
