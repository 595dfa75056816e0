// SPDX-License-Identifier: Apache-2.0

// Package outage measures for how long clients cannot write to an API server, and counts failed requests.
package outage

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/internal/poll"
)

const (
	configMaps = "https://kubernetes/api/v1/namespaces/default/configmaps"

	pause = 50 * time.Millisecond // between two checks
	// hang is when a client gives up on one write.
	hang = 30 * time.Second
	// calm is how long writes have to be answered again for an outage to be over.
	calm = 10 * time.Second
)

// Timing is how a Writer writes, and how it finds a connection dead.
type Timing struct {
	Pause                  time.Duration // between two writes
	PingAfter, PingTimeout time.Duration // of HTTP/2
}

// Eager is for the length of an outage. A request that a server took with it is found by a ping, as
// nothing is left to send, and the 45 s of client-go would say nothing about the cluster.
func Eager() Timing { return Timing{50 * time.Millisecond, time.Second, 2 * time.Second} }

// Ordinary is for planned changes. It has the pings of client-go, and leaves the processors of a
// lab to other clients.
func Ordinary() Timing { return Timing{500 * time.Millisecond, 30 * time.Second, 15 * time.Second} }

// Writer updates one ConfigMap over and over. Beside that, it records a history of another one for Lost.
type Writer struct {
	Name    string // of the way to the API server
	client  *http.Client
	url     string
	pause   time.Duration
	cancel  context.CancelFunc
	ended   chan struct{}
	history *history

	mu       sync.Mutex
	answered []time.Time // since the last event
	failed   []string    // likewise
}

// Dial connects to the API server by one way, whatever address is asked for.
type Dial func(ctx context.Context) (net.Conn, error)

// Start starts a Writer with the credentials of a kubeconfig file. It writes to the
// ConfigMap default/NAME, which it creates.
func Start(kubeconfig, name string, dial Dial, t Timing) (*Writer, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", kubeconfig, err)
	}
	secure, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, fmt.Errorf("read the credentials of %s: %w", kubeconfig, err)
	}
	return start(name, &http.Client{Transport: transport(secure, dial, t), Timeout: hang}, t.Pause), nil
}

func start(name string, client *http.Client, pause time.Duration) *Writer {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Writer{
		Name: name, client: client, url: configMaps + "/" + name, history: newHistory(client),
		cancel: cancel, ended: make(chan struct{}), pause: pause,
	}
	go w.run(ctx)
	return w
}

func transport(secure *tls.Config, dial Dial, t Timing) *http.Transport {
	secure.ServerName = "kubernetes" // a name that each API server's certificate has
	return &http.Transport{
		TLSClientConfig: secure, ForceAttemptHTTP2: true,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: t.PingAfter, PingTimeout: t.PingTimeout},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
	}
}

// Stop ends the Writer.
func (w *Writer) Stop() {
	w.cancel()
	<-w.ended
}

func (w *Writer) run(ctx context.Context) {
	defer close(w.ended)
	var clients sync.WaitGroup
	defer clients.Wait()
	for range historyClients {
		clients.Go(func() { w.history.run(ctx) })
	}
	for n := 1; ctx.Err() == nil; n++ {
		w.note(ctx, w.write(ctx, n))
		poll.Sleep(ctx, w.pause)
	}
}

// write applies the ConfigMap with a number, which also creates it.
func (w *Writer) write(ctx context.Context, n int) error {
	body := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"n":"%d"}}`, w.Name, n)
	_, err := do(ctx, w.client, http.MethodPatch, w.url+"?fieldManager=outage&force=true", body)
	return err
}

// errRetry is the answer of an API server that ends, to a request that has crossed its GOAWAY
// (k8s.io/apiserver/pkg/server/filters/waitgroup.go).
var errRetry = errors.New("503 with Retry-After")

// do sends a request, and repeats it after a second while the server asks for that, as client-go does.
func do(ctx context.Context, client *http.Client, method, url, body string) ([]byte, error) {
	return backoff.Retry(ctx, func() ([]byte, error) {
		answer, err := send(ctx, client, method, url, body)
		if err != nil && !errors.Is(err, errRetry) {
			err = backoff.Permanent(err)
		}
		return answer, err
	}, backoff.WithBackOff(backoff.NewConstantBackOff(time.Second)), backoff.WithMaxTries(10))
}

func send(ctx context.Context, client *http.Client, method, url, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/apply-patch+yaml")
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // read to its end
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get("Retry-After") != "" {
		return answer, fmt.Errorf("%w: %s", errRetry, bytes.TrimSpace(answer))
	}
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}

func (w *Writer) note(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed = append(w.failed, failure(err))
		return
	}
	w.answered = append(w.answered, time.Now())
}

func failure(err error) string { return fmt.Sprintf("%s: %v", time.Now().Format("15:04:05.000"), err) }

// Outage is what an event cost a client.
type Outage struct {
	Answered int
	Failed   []string      // the errors, with their time
	Longest  time.Duration // between two answers
	Took     time.Duration // the whole measurement
}

// String returns a line of text, and one for each failure.
func (o Outage) String() string {
	return strings.Join(append([]string{
		fmt.Sprintf("at most %.1fs without an answer, %d requests answered (%.1f a second), %d failed",
			o.Longest.Seconds(), o.Answered, float64(o.Answered)/o.Took.Seconds(), len(o.Failed)),
	}, o.Failed...), "\n  ")
}

// During returns what an event cost each of the writers, until all of them have been
// answered without a failure for a while.
func During(ctx context.Context, writers []*Writer, event func() error) ([]Outage, error) {
	for _, w := range writers {
		w.mu.Lock()
		w.answered, w.failed = nil, nil
		w.mu.Unlock()
	}
	begun := time.Now()
	if err := event(); err != nil {
		return nil, err
	}
	all := make([]Outage, len(writers))
	for i, w := range writers {
		for !w.calmSince(begun) {
			if !poll.Sleep(ctx, pause) {
				return all, fmt.Errorf("by %s: writes are not answered again: %w\n%s", w.Name, context.Cause(ctx), w.outage(begun))
			}
		}
		all[i] = w.outage(begun)
	}
	return all, nil
}

// calmSince reports whether writes have been answered for a while, and none in that
// time took long.
func (w *Writer) calmSince(begun time.Time) bool {
	since := time.Now().Add(-calm)
	if since.Before(begun) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	last := since
	for _, at := range w.answered {
		if at.After(since) {
			if at.Sub(last) > calm/4 {
				return false
			}
			last = at
		}
	}
	return time.Since(last) < calm/4
}

func (w *Writer) outage(begun time.Time) Outage {
	w.mu.Lock()
	defer w.mu.Unlock()
	return summarize(begun, w.answered, w.failed)
}

func summarize(begun time.Time, answered []time.Time, failed []string) Outage {
	o := Outage{Answered: len(answered), Failed: failed, Took: time.Since(begun)}
	last := begun
	for _, at := range answered {
		o.Longest, last = max(o.Longest, at.Sub(last)), at
	}
	return o
}

// Lost returns an error if an acknowledged write was lost at any time since the start. The Writer has
// to be stopped.
func (w *Writer) Lost(ctx context.Context) error {
	if err := w.history.check(ctx); err != nil {
		return fmt.Errorf("by %s: %w", w.Name, err)
	}
	return nil
}
