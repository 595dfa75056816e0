// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/muster-project/muster/internal/pki"
)

// programVariable names the program that this process is, where the test has
// started it as one.
const programVariable = "MUSTER_TEST_VIP_PROGRAM"

const (
	serverPort = 6443
	namePort   = 9000 // answers with the name of the machine
)

var (
	shared  = []netip.Addr{netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")}
	members = []Member{{"a", netip.MustParseAddr("192.0.2.11")}, {"b", netip.MustParseAddr("192.0.2.12")}, {"c", netip.MustParseAddr("192.0.2.13")}}
)

func TestMain(m *testing.M) {
	var err error
	switch os.Getenv(programVariable) {
	case "":
		os.Exit(m.Run())
	case "server":
		err = server()
	case "vip":
		err = instance()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// server is an API server as far as clients of this package see.
func server() error {
	names, err := net.Listen("tcp", ":"+strconv.Itoa(namePort))
	if err != nil {
		return err
	}
	go func() {
		for {
			conn, err := names.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, os.Getenv("NAME")) // the client sees what is missing
			_ = conn.Close()
		}
	}()
	folder := os.Getenv("PKI")
	ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	quiet := log.New(io.Discard, "", 0)
	s := http.Server{Addr: ":" + strconv.Itoa(serverPort), Handler: ok, ErrorLog: quiet}
	return s.ListenAndServeTLS(filepath.Join(folder, "server.pem"), filepath.Join(folder, "server.pem"))
}

// instance is `muster-node vip` without its configuration file.
func instance() error {
	folder, name := os.Getenv("PKI"), os.Getenv("NAME")
	pair, err := tls.LoadX509KeyPair(filepath.Join(folder, name+".pem"), filepath.Join(folder, name+".pem"))
	if err != nil {
		return err
	}
	ca, err := os.ReadFile(filepath.Join(folder, "ca.pem"))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	own := members[slices.IndexFunc(members, func(h Member) bool { return h.Name == name })].Address
	i := Instance{
		Host: name, Members: members, Addresses: shared, Port: 7444, Local: netip.MustParseAddr("127.0.0.1"),
		Identity: &Identity{Certificate: pair, Roots: roots}, Kernel: Linux{Own: own}, Health: NewServers(serverPort, roots),
		Forwarder: NAT{Port: serverPort},
		Logf:      log.New(os.Stdout, "", log.Lmicroseconds).Printf,
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return i.Run(ctx)
}

// credentials writes what the programs of the machines need into a folder.
func credentials(t testing.TB) (folder string) {
	t.Helper()
	folder, a := t.TempDir(), newAuthority(t)
	write := func(name string, data []byte) {
		if err := os.WriteFile(filepath.Join(folder, name+".pem"), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Dir(folder), 0o755); err != nil { // for programs of other users
		t.Fatal(err)
	}
	write("ca", a.cert)
	requests := map[string]pki.Request{"server": pki.APIServer(nil, shared)}
	for _, h := range members {
		requests[h.Name] = pki.VIP(h.Name)
	}
	for name, r := range requests {
		pair := a.issue(t, r)
		key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		write(name, slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
			pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	}
	return folder
}

// startHost starts an API server and an instance.
func (n *network) startHost(name, folder string) {
	n.t.Helper()
	n.start(name, "server", folder)
	n.start(name, "vip", folder)
}

// moved waits until another machine than the one before answers the client at
// both addresses.
func (n *network) moved(from string) {
	n.t.Helper()
	to := ""
	gap := n.until("answered by another machine than "+from, func() bool {
		to = n.ask("client", shared[0])
		return to != "" && to != from && n.ask("client", shared[1]) == to
	})
	n.t.Logf("%s answers after %s", to, gap)
}

// alone waits until one machine has the addresses and answers at them, and returns its
// name.
func (n *network) alone() (name string) {
	n.t.Helper()
	n.until("on one machine", func() bool {
		have, six := n.holders(shared[0]), n.holders(shared[1])
		if len(have) != 1 || !slices.Equal(have, six) {
			return false
		}
		name = have[0]
		return n.ask("client", shared[0]) == name && n.ask("client", shared[1]) == name
	})
	return name
}

// The kernels of real machines, and what their neighbours remember. The other faults
// are tested on a clock of their own, see TestTakeover.
func TestFailover(t *testing.T) {
	t.Parallel()
	n, folder := newNetwork(t, "a", "b", "c", "client"), "PKI="+credentials(t)
	for _, h := range members {
		n.startHost(h.Name, folder)
	}
	before := n.alone()

	t.Log("the machine's programs are frozen, and return")
	n.signal(before, syscall.SIGSTOP, "vip", "server")
	n.moved(before)
	n.signal(before, syscall.SIGCONT, "vip", "server")
	next := n.alone() // on a busy machine that may be any

	t.Log("its cable is cut, and mended")
	n.must(n.Cable(next, false))
	n.moved(next)
	n.must(n.Cable(next, true))
	n.alone()
}
