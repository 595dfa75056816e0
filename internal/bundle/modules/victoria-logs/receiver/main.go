// SPDX-License-Identifier: Apache-2.0

// Command receiver lets the collectors of logs write to VictoriaLogs, which listens on the pod's
// loopback address only. They present a token of their ServiceAccount. No other pod can write logs,
// and none can read them.
package main

import (
	"crypto/tls"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/rest"
)

func main() {
	log.SetFlags(0)
	listen := flag.String("listen", ":9429", "address for connections over TLS")
	certificates := flag.String("tls", "/tls", "directory with tls.crt and tls.key, which may change")
	to := flag.String("to", "http://127.0.0.1:9428", "URL of VictoriaLogs")
	writer := flag.String("writer", "", "user who may write logs")
	flag.Parse()
	fmt.Fprintln(os.Stderr, "receive logs:", run(*listen, *certificates, *to, *writer))
	os.Exit(1)
}

func run(listen, certificates, to, writer string) error {
	target, err := url.Parse(to)
	if err != nil {
		return err
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return err
	}
	server := http.Server{
		Addr: listen, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 5 * time.Minute,
		Handler: handler(newTokens(client, config.Host, writer), httputil.NewSingleHostReverseProxy(target)),
		TLSConfig: &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(filepath.Join(certificates, "tls.crt"), filepath.Join(certificates, "tls.key"))
			return &pair, err
		}},
	}
	return server.ListenAndServeTLS("", "")
}

// handler passes logs to next, and requests for its health.
func handler(t *tokens, next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /health", next)
	mux.HandleFunc("POST /insert/native", func(w http.ResponseWriter, r *http.Request) {
		// Collectors try again after an answer other than 400 and 404.
		if err := t.verify(r.Context(), r.Header.Get("Authorization")); err != nil {
			log.Printf("refused logs from %s: %v", r.RemoteAddr, err)
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
	return mux
}
