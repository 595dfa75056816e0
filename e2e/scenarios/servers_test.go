// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"crypto/tls"
	"errors"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/netip"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// listen accepts connections in the lab's network until the test ends.
func (u *user) listen(t *testing.T, address string) net.Listener {
	t.Helper()
	listener, err := u.lab.Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// serve answers HTTP requests until the test ends.
func serve(t *testing.T, listener net.Listener, handler http.Handler) {
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: handler}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// privateServer is the certificate of a server, signed by a CA that no other program knows.
type privateServer struct {
	ca, cert, key []byte // PEM
	config        *tls.Config
}

func newPrivateServer(t *testing.T, ip string) privateServer {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	since := time.Now().Add(-time.Hour) // the clocks of machines may be late
	request := pki.PodServer("test", "server", netip.MustParseAddr(ip))
	ca, caKey, err := pki.NewCA("Private CA", since, 48*time.Hour)
	check(err)
	signer, err := pki.NewKey()
	check(err)
	csr, err := pki.CSR(signer, request)
	check(err)
	cert, err := pki.Sign(ca, caKey, csr, request, since)
	check(err)
	key, err := pki.EncodeKey(signer)
	check(err)
	pair, err := tls.X509KeyPair(cert, key)
	check(err)
	return privateServer{ca, cert, key, &tls.Config{Certificates: []tls.Certificate{pair}}}
}

// receiveMail is the server of one SMTP session (RFC 5321), which accepts mails only after STARTTLS (RFC 3207).
// deliver receives each of them, with quoted-printable text decoded.
func receiveMail(conn net.Conn, config *tls.Config, deliver func(string)) error {
	text, encrypted := textproto.NewConn(conn), false
	for err := text.PrintfLine("220 test"); ; {
		line, errRead := text.ReadLine()
		if err := errors.Join(err, errRead); err != nil {
			return err
		}
		switch verb, _, _ := strings.Cut(line, " "); {
		case verb == "QUIT":
			return text.PrintfLine("221 closing")
		case verb == "EHLO" && !encrypted:
			err = text.PrintfLine("250-test\r\n250 STARTTLS")
		case verb == "STARTTLS":
			err = text.PrintfLine("220 ready")
			text, encrypted = textproto.NewConn(tls.Server(conn, config)), true
		case !encrypted:
			err = text.PrintfLine("530 STARTTLS first")
		case verb == "DATA":
			err = receiveData(text, deliver)
		default:
			err = text.PrintfLine("250 ok")
		}
	}
}

func receiveData(text *textproto.Conn, deliver func(string)) error {
	if err := text.PrintfLine("354 continue"); err != nil {
		return err
	}
	mail, err := text.ReadDotBytes()
	if err != nil {
		return err
	}
	_, body, _ := strings.Cut(string(mail), "\n\n")
	decoded, err := io.ReadAll(quotedprintable.NewReader(strings.NewReader(body)))
	deliver(string(decoded))
	return errors.Join(err, text.PrintfLine("250 ok"))
}
