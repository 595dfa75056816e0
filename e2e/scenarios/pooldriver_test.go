// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/workerpool"
)

// labDriverScript is the driver of a pool whose machines are the spares of the lab.
const labDriverScript = `#!/bin/sh
exec curl --silent --show-error --fail --data-raw "$MUSTER_SSH_KEY" "http://10.77.0.1:8090/$1/${2:-}"
`

// labCloud is the other end of labDriverScript. It boots a machine for create, and erases it for delete.
type labCloud struct {
	lab *lab.Lab

	mu       sync.Mutex
	free     []lab.Status
	used     map[string]lab.Status // by the name of the member
	hostKeys map[string]string     // of those that have booted
}

func (u *user) serveCloud(t *testing.T) *labCloud {
	all, err := u.lab.Machines()
	must(t, err)
	c := &labCloud{lab: u.lab, free: slices.DeleteFunc(all, func(m lab.Status) bool { return !m.Spare }), used: map[string]lab.Status{}, hostKeys: map[string]string{}}
	listener, err := u.lab.Listen(t.Context(), "10.77.0.1:8090")
	must(t, err)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, err := io.ReadAll(r.Body)
		switch verb, name, _ := strings.Cut(r.URL.Path[1:], "/"); verb {
		case "create":
			err = c.create(t.Context(), name, string(key))
		case "delete":
			err = c.delete(t.Context(), name)
		case "list":
			err = json.NewEncoder(w).Encode(map[string][]workerpool.Machine{"machines": c.list()})
		}
		if err != nil {
			t.Logf("%s: %v", r.URL.Path, err)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	server := httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}}
	server.Start()
	t.Cleanup(server.Close)
	return c
}

// machine returns the lab's name for the machine of a member, or "".
func (c *labCloud) machine(member string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used[member].Name
}

func (c *labCloud) create(ctx context.Context, name, key string) error {
	c.mu.Lock()
	if _, exists := c.used[name]; !exists && len(c.free) > 0 {
		c.used[name], c.free = c.free[0], c.free[1:]
	}
	c.mu.Unlock()
	machine := c.machine(name)
	if machine == "" {
		return errors.New("the lab has no more spare machines")
	}
	if err := c.lab.Start(ctx, machine); err != nil {
		return err
	}
	hostKey, err := c.lab.Run(ctx, machine, "echo '"+key+"' >>/root/.ssh/authorized_keys; cat /etc/ssh/ssh_host_ed25519_key.pub")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hostKeys[name] = hostKey
	return err
}

func (c *labCloud) delete(ctx context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, exists := c.used[name]
	if !exists {
		return nil
	}
	delete(c.used, name)
	c.free = append(c.free, m)
	return c.lab.Erase(ctx, m.Name)
}

func (c *labCloud) list() []workerpool.Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := []workerpool.Machine{}
	for name, m := range c.used {
		all = append(all, workerpool.Machine{Name: name, Addresses: []netip.Addr{m.Address}, HostKey: c.hostKeys[name]})
	}
	return all
}
