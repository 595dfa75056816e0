// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/templates"
)

// socket checks whether the API server's port accepts connections.
func (h prober) socket(as kube.Credentials) link {
	return func(ctx context.Context) *Finding {
		conn, err := h.Net().Dial(ctx, "tcp", authority(as))
		if err != nil {
			return found(fault.APISocket, fmt.Sprintf("no connection from this host to %s: %s", authority(as), reason(ctx, err)))
		}
		_ = conn.Close()
		return nil
	}
}

// authority returns a server's address and port.
func authority(as kube.Credentials) string {
	u, err := url.Parse(as.Server)
	if err != nil {
		return as.Server
	}
	return u.Host
}

// silent is the reason if there was no answer in time.
const silent = "no answer"

// reason returns the innermost cause, without the addresses, which the sentence
// has already.
func reason(ctx context.Context, err error) string {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return silent
	}
	return Reason(err)
}

// Reason returns the innermost cause of an error of package net.
func Reason(err error) string {
	var slow interface{ Timeout() bool }
	if errors.As(err, &slow) && slow.Timeout() {
		return silent
	}
	var dns *net.DNSError
	if errors.As(err, &dns) { // it only has the text of its cause
		return strings.TrimSpace(dns.Err[strings.LastIndex(dns.Err, ": ")+1:])
	}
	var op *net.OpError
	if errors.As(err, &op) {
		err = op.Err
	}
	var call *os.SyscallError
	if errors.As(err, &call) {
		err = call.Err
	}
	return err.Error()
}

// tls checks whether the server's certificate is valid on this host now.
func (h prober) tls(as kube.Credentials) link {
	return func(ctx context.Context) *Finding {
		ca, err := os.ReadFile(h.Path(as.CA))
		if err != nil {
			return found(fault.APITLS, fmt.Sprintf("the CA that the API server is checked with cannot be read: %v", err))
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)
		dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12, Time: h.Now}}
		conn, err := dialer.DialContext(ctx, "tcp", authority(as))
		if err != nil && reason(ctx, err) == silent {
			return found(fault.APIChecks, fmt.Sprintf("the API server at %s takes connections and does not answer", authority(as)))
		}
		if err != nil {
			return found(fault.APITLS, fmt.Sprintf("the certificate of %s is not accepted here: %s", authority(as), reason(ctx, err)),
				"this host's clock says "+h.Now().UTC().Format("2006-01-02 15:04:05 UTC"))
		}
		_ = conn.Close()
		return nil
	}
}

// checks lists the failing health checks of the API server.
func (h prober) checks(as kube.Credentials) link {
	return func(ctx context.Context) *Finding {
		_, err := h.API.Call(ctx, as, kube.Call{Method: http.MethodGet, Path: "/readyz?verbose"})
		if err == nil {
			return nil
		}
		var failing []string
		for line := range strings.Lines(err.Error()) {
			if strings.Contains(line, "[-]") {
				failing = append(failing, strings.TrimSpace(line))
			}
		}
		if len(failing) == 0 {
			failing = []string{err.Error()}
		}
		unit := templates.APIServerService
		if !slices.ContainsFunc(failing, func(check string) bool { return !strings.Contains(check, "[-]etcd-override") }) {
			unit = templates.EventsService
			failing = append(failing, "only the etcd for Events does not answer: "+unit)
		}
		return found(fault.APIChecks, "the API server runs and is not ready", append(failing, h.log(ctx, unit)...)...)
	}
}

// registers returns why a kubelet has not registered its node, from the kubelet's
// log.
func (h prober) registers(n apistep.NodeReady) link {
	return func(ctx context.Context) *Finding {
		holds, err := n.Done(ctx, h.Host)
		if holds {
			return nil
		}
		says := fmt.Sprintf("the kubelet runs, but node %s is not registered yet", n.Node)
		if err != nil && !kube.IsNotFound(err) {
			says += ": " + err.Error()
		}
		return found(fault.KubeletSilent, says, h.log(ctx, templates.KubeletService)...)
	}
}
