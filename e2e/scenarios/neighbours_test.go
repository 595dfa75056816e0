// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestNeighbours is a cluster on hosts that other programs think are theirs: an
// ingress controller has ports 80 and 443, a VPN has set src_valid_mark, and
// firewalls, network services and hardening scripts start again whenever they
// like. All that Services and pods do works before, and again afterwards.
func TestNeighbours(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-neighbours", Machines: []lab.Machine{
		{Name: "cp-1", Roles: []string{"control-plane", "etcd", "worker"}, MemoryMiB: 1536},
		{Name: "w-1", MemoryMiB: 1536},
	}})
	u.muster(t, "init")
	u.muster(t, "sample")
	to := u.hello(t)[0].ip + ":8080"
	image := u.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	u.allowPrivileged(t)
	manifest := u.fileWith(t, fmt.Sprintf(ingress, image))
	u.kubectl(t, "apply", "-f", manifest)
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/ingress", "--timeout=8m")
	clusterIP := u.kubectl(t, "get", "service", "hello", "-o", "jsonpath={.spec.clusterIP}")
	everywhere := func(command string) func(*testing.T) {
		return func(t *testing.T) {
			for _, m := range []string{"cp-1", "w-1"} {
				u.on(t, m, command)
			}
		}
	}
	for _, event := range []struct {
		name    string
		happens func(*testing.T)
	}{
		{"nothing", func(*testing.T) {}},
		{"a VPN starts", everywhere("sysctl -w net.ipv4.conf.all.src_valid_mark=1")},
		{"the firewall restarts", everywhere("nft flush ruleset")},
		{"routes are flushed", everywhere("ip route flush root 10.244.0.0/16")},
		{"the network restarts", everywhere("ip link set vec0 down; ip link set vec0 up; ip route replace default via 10.77.0.1")},
		{"a hardening script runs", everywhere("echo net.ipv4.ip_forward=0 >/etc/sysctl.d/99-cis.conf; sysctl -w net.ipv4.ip_forward=0")},
		{"links are deleted", everywhere("ip link delete cni0; ip link delete flannel.1 || true")},
		{"an old cluster's network comes up", func(t *testing.T) {
			everywhere(`mkdir -p /etc/cni/net.d; echo '{"cniVersion": "1.0.0", "name": "old", "plugins": [{"type": "flannel"}]}' >/etc/cni/net.d/99-old.conflist
				ip address add 10.244.77.1/24 dev cni0`)(t)
			// In a rollout the scheduler counts the old pods too, and may put both new ones on one host.
			u.kubectl(t, "delete", "pods", "-l", "app=hello")
			u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=8m")
		}},
	} {
		ok := t.Run(event.name, func(t *testing.T) {
			counted := make(chan string, 1)
			go func() {
				out, err := u.lab.Run(t.Context(), "w-1", client+strings.Join(
					[]string{clusterIP + ":80", "10.77.0.11:30080", "10.77.0.21:443", to}, " "))
				counted <- fmt.Sprint(strings.TrimSpace(out), " ", err)
			}()
			time.Sleep(5 * time.Second) // it counts before, during and after
			event.happens(t)
			begun, failed := time.Now(), 0
			eventually(t, 2*time.Minute, "every way works", func() error {
				err := u.waysWork(t, clusterIP)
				if err != nil {
					failed++
				}
				return err
			})
			t.Logf("all ways work after %.1f s; %d rounds had failures; new connections: %s", time.Since(begun).Seconds(), failed, <-counted)
		})
		if !ok {
			t.Fatalf("%s", u.on(t, "w-1", "journalctl -u muster-reconciler -u flanneld --no-pager -n 60; ip route; nft list ruleset"))
		}
	}
}

// client makes connections for 20 seconds, one after the other, to the addresses
// that follow it.
const client = `count() {
	failed=0 all=0 end=$(($(date +%s) + 20))
	while [ $(date +%s) -lt $end ]; do
		for target; do
			all=$((all + 1))
			curl -s -m 3 -o /dev/null http://$target/hostname || failed=$((failed + 1))
		done
	done
	echo "$failed of $all failed"
}
count `

// ingress is a pod on w-1 with the ports of an ingress controller.
const ingress = `{
	"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "ingress"},
	"spec": {"nodeName": "w-1", "terminationGracePeriodSeconds": 1, "containers": [{
		"name": "ingress", "image": %q, "imagePullPolicy": "IfNotPresent", "args": ["netexec", "--http-port=8080", "--udp-port=8081"],
		"ports": [{"containerPort": 8080, "hostPort": 80}, {"containerPort": 8080, "hostPort": 443}]
	}]}
}`

// waysWork tries each way of a packet once.
func (u *user) waysWork(t *testing.T, clusterIP string) error {
	var errs []error
	pods := u.pods(t, "app=hello")
	if len(pods) != 2 || pods[0].node == pods[1].node {
		return fmt.Errorf("want two pods on two hosts: %v", pods)
	}
	for i, from := range pods {
		to := pods[1-i]
		errs = append(errs,
			u.way(t, from, to.ip+":8080", to.name),
			u.way(t, from, clusterIP+":80", "hello-"),
			u.way(t, from, "10.77.0.11:30080", "hello-"),
			u.way(t, from, "10.77.0.21:443", "ingress"),
			// The API server's Service has the port of the ingress controller.
			u.way(t, from, "10.96.0.1:443", "HTTP"),
			// Out of the cluster there is no way back to a pod's own address. The
			// lab's gateway refuses, which is an answer.
			u.way(t, from, "10.77.0.1:9", "refused"))
	}
	for _, m := range []string{"cp-1", "w-1"} {
		for target, want := range map[string]string{
			clusterIP + ":80": "hello-", "10.77.0.11:30080": "hello-", "10.77.0.21:30080": "hello-",
			"10.77.0.21:80": "ingress", "10.77.0.21:443": "ingress", pods[0].ip + ":8080": pods[0].name, pods[1].ip + ":8080": pods[1].name,
		} {
			got, err := u.lab.Run(t.Context(), m, "curl -sS -m 10 http://"+target+"/hostname")
			if err != nil || !strings.HasPrefix(got, want) {
				errs = append(errs, fmt.Errorf("%s to %s: %q, %w", m, target, got, err))
			}
		}
	}
	return errors.Join(errs...)
}

// way has a pod ask who answers at an address.
func (u *user) way(t *testing.T, from pod, target, want string) error {
	return u.request(t, from, target, "hostname", want)
}

// request has a pod send a request to another one. The answer has to contain a text.
func (u *user) request(t *testing.T, from pod, target, request, want string) error {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return err
	}
	out, err := u.lab.Run(t.Context(), from.node, fmt.Sprintf(
		"curl -sS -m 20 'http://%s:8080/dial?host=%s&port=%s&protocol=http&request=%s&tries=1'", from.ip, host, port, request))
	var answer struct{ Responses, Errors []string }
	if err == nil {
		err = json.Unmarshal([]byte(out), &answer)
	}
	if got := strings.Join(append(answer.Responses, answer.Errors...), " "); err != nil || !strings.Contains(got, want) {
		return fmt.Errorf("pod on %s to %s: %q, %w", from.node, target, got, err)
	}
	return nil
}

// loopbackIsClosed has a pod with a host port, which the host reaches at 127.0.0.1. That pod then routes the loopback address to its host.
func (u *user) loopbackIsClosed(t *testing.T) {
	image := u.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	defer u.allowPrivileged(t)()
	u.kubectl(t, "apply", "-f", u.fileWith(t, fmt.Sprintf(ingress, image)))
	defer u.kubectl(t, "delete", "pod/ingress")
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/ingress", "--timeout=3m")
	const script = `curl -sS -m 10 http://127.0.0.1/hostname; echo
		for pid in $(pgrep agnhost); do [ "$(nsenter -t $pid -u hostname)" = ingress ] && break; done
		nsenter -t $pid -n sh -ec 'sysctl -qw net.ipv4.conf.eth0.route_localnet=1; ip address flush dev lo
			curl -s -m 3 http://127.0.0.1:10248/healthz || echo curl exits with $?'`
	if got, want := u.on(t, "w-1", script), "ingress\ncurl exits with 28"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
