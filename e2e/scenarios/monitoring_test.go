// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// alerted stops the only member of etcd, and with it the API. The alert has to arrive all the same, by mail and by
// webhook, at servers with a private CA.
func (u *user) alerted(t *testing.T) {
	server := newPrivateServer(t, "10.77.0.1")
	const address, mailServer = "10.77.0.1:9999", "10.77.0.1:2587"
	received, mails := u.webhook(t, address, server.config), u.mailbox(t, mailServer, server.config)
	u.kubectl(t, "create", "secret", "generic", "monitoring-secrets", "-n", "kube-system",
		"--from-literal=webhook=https://"+address, "--from-literal=watchdog=https://"+address)
	u.edit(t, "webhook: secret", fmt.Sprintf("webhook: secret, mail: [ops@example.org], mailFrom: cluster@example.org, mailServer: %q, ca: %q", mailServer, server.ca))
	u.muster(t, "apply")
	eventually(t, 3*time.Minute, "all targets are up", func() error { return u.targetsUp(t) })
	eventually(t, time.Minute, "the web page", func() error { return u.page(t) })
	eventually(t, 4*time.Minute, "the request of the watchdog", func() error { return received.has("firing Watchdog") })

	u.on(t, "cp-1", "systemctl stop etcd")
	eventually(t, 5*time.Minute, "the alert", func() error { return received.has("firing EtcdMemberDown cp-1") })
	eventually(t, time.Minute, "the alert by mail", func() error { return mails.has("alertname = EtcdMemberDown") })
	u.on(t, "cp-1", "systemctl start etcd")
	eventually(t, 5*time.Minute, "the end of the alert", func() error { return received.has("resolved EtcdMemberDown cp-1") })
	u.kubectl(t, "delete", "secret", "monitoring-secrets", "-n", "kube-system")
	for _, m := range []string{"cp-1", "w-1"} {
		t.Logf("memory on %s:\n%s", m, u.on(t, m, "ps -eo rss,args --sort=-rss | grep -E '/(prometheus|alertmanager|kube-state-metrics|node-exporter) ' | grep -v grep | cut -c 1-100"))
	}
}

// get returns what Prometheus responds.
func (u *user) get(t *testing.T, path string) ([]byte, error) {
	port, stop, err := u.portForward(t, "-n", "kube-system", "deployment/monitoring", ":9090")
	if err != nil {
		return nil, err
	}
	defer stop()
	client := http.Client{Timeout: time.Minute}
	response, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d%s", port, path))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", path, response.Status, body)
	}
	return body, err
}

// targetsUp returns an error unless Prometheus reads the metrics of all programs.
func (u *user) targetsUp(t *testing.T) error {
	body, err := u.get(t, "/api/v1/targets?state=active")
	if err != nil {
		return err
	}
	var found struct {
		Data struct {
			ActiveTargets []struct {
				Labels            struct{ Job, Instance string }
				Health, LastError string
			}
		}
	}
	if err := json.Unmarshal(body, &found); err != nil {
		return fmt.Errorf("%w: %s", err, body)
	}
	var errs []error
	var up []string
	for _, target := range found.Data.ActiveTargets {
		name := target.Labels.Job + " " + target.Labels.Instance
		if up = append(up, name); target.Health != "up" {
			errs = append(errs, fmt.Errorf("%s: %s %s", name, target.Health, target.LastError))
		}
	}
	want := []string{"apiserver cp-1", "etcd cp-1", "alertmanager 127.0.0.1:9093", "kube-state-metrics 127.0.0.1:8080"}
	for _, m := range []string{"cp-1", "w-1"} {
		want = append(want, "kubelet "+m, "containers "+m, "node "+m, "proxier "+m)
	}
	for _, name := range want {
		if !slices.Contains(up, name) {
			errs = append(errs, fmt.Errorf("%s is no target", name))
		}
	}
	return errors.Join(errs...)
}

// page returns an error unless the first page leads to that for queries, which has its program.
func (u *user) page(t *testing.T) error {
	first, err := u.get(t, "/")
	if err != nil {
		return err
	}
	if !strings.Contains(string(first), `location.replace("/user/`) {
		return fmt.Errorf("the first page is %s", first)
	}
	body, err := u.get(t, "/user/")
	if err != nil {
		return err
	}
	script := regexp.MustCompile(`src="\.(/assets/[^"]+)"`).FindSubmatch(body)
	if script == nil {
		return fmt.Errorf("no script in %s", body)
	}
	_, err = u.get(t, "/user"+string(script[1]))
	return err
}

// alerts are those that a webhook has received (status, name and instance), or whole mails.
type alerts struct {
	mu  sync.Mutex
	all []string
}

func (a *alerts) add(one string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = append(a.all, one)
}

func (a *alerts) has(want string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.ContainsFunc(a.all, func(one string) bool { return strings.Contains(one, want) }) {
		return fmt.Errorf("received %q", a.all)
	}
	return nil
}

// ServeHTTP receives a message of Alertmanager.
func (a *alerts) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Alerts []struct {
			Status string
			Labels map[string]string
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	for _, one := range message.Alerts {
		a.add(one.Status + " " + one.Labels["alertname"] + " " + one.Labels["instance"])
	}
}

// webhook receives alerts over HTTPS until the test ends.
func (u *user) webhook(t *testing.T, address string, config *tls.Config) *alerts {
	received := new(alerts)
	serve(t, tls.NewListener(u.listen(t, address), config), received)
	return received
}

// mailbox receives mails until the test ends.
func (u *user) mailbox(t *testing.T, address string, config *tls.Config) *alerts {
	listener, received := u.listen(t, address), new(alerts)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				if err := receiveMail(conn, config, received.add); err != nil {
					received.add("error: " + err.Error()) // for the message of a test that fails
				}
			}()
		}
	}()
	return received
}
