// SPDX-License-Identifier: Apache-2.0

package outage

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/muster-project/muster/internal/poll"
)

const (
	historyClients = 2
	historyPause   = time.Second
)

// history records concurrent clients that read one ConfigMap, and replace it on the condition that it has not changed since.
// Each write has a value of its own, so a lost write shows in the next read, whatever is written later.
type history struct {
	client *http.Client
	name   string
	begun  time.Time

	mu    sync.Mutex
	calls []call
}

// call is a read, or a write of next in place of value. The value is empty while the ConfigMap does not exist.
type call struct {
	value, next  string
	outcome      outcome
	sent, answer time.Duration
}

type outcome int

const (
	read outcome = iota
	written
	conflict
	unknown // the write has failed, and may take effect at any later time
)

type configMap struct {
	Metadata struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion,omitempty"`
	} `json:"metadata"`
	Data struct {
		Value string `json:"value"`
	} `json:"data"`
}

func newHistory(client *http.Client) *history {
	return &history{client: client, name: "history-" + strings.ToLower(rand.Text()), begun: time.Now()}
}

// run is one client.
func (h *history) run(ctx context.Context) {
	for ; ctx.Err() == nil; poll.Sleep(ctx, historyPause) {
		if object, err := h.read(ctx); err == nil {
			h.replace(ctx, object)
		}
	}
}

func (h *history) read(ctx context.Context) (object configMap, err error) {
	sent := time.Since(h.begun)
	code, body, err := h.send(ctx, http.MethodGet, "/"+h.name, nil)
	if code == http.StatusOK {
		err = json.Unmarshal(body, &object)
	} else if code != http.StatusNotFound {
		err = cmp.Or(err, fmt.Errorf("status %d: %s", code, body))
	}
	if err == nil {
		h.add(call{value: object.Data.Value, outcome: read, sent: sent})
	}
	return object, err
}

func (h *history) replace(ctx context.Context, object configMap) {
	c := call{value: object.Data.Value, next: rand.Text(), outcome: unknown, sent: time.Since(h.begun)}
	method, path := http.MethodPut, "/"+h.name
	if c.value == "" {
		method, path = http.MethodPost, ""
	}
	object.Metadata.Name, object.Data.Value = h.name, c.next
	body, _ := json.Marshal(object) // it has only strings
	switch code, _, _ := h.send(ctx, method, path, body); code {
	case http.StatusOK, http.StatusCreated:
		c.outcome = written
	case http.StatusConflict:
		c.outcome = conflict
	}
	h.add(c)
}

// send returns the code 0 with an error.
func (h *history) send(ctx context.Context, method, path string, body []byte) (code int, answer []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, configMaps+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := h.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(response.Body); err != nil {
		return 0, nil, err
	}
	return response.StatusCode, answer, nil
}

func (h *history) add(c call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.answer = time.Since(h.begun)
	h.calls = append(h.calls, c)
}

var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		switch c := input.(call); c.outcome {
		case read:
			return state == c.value, state
		case conflict:
			return state != c.value, state
		default:
			return state == c.value, c.next
		}
	},
}

// check reads once more, and returns an error unless all calls are linearizable. The clients have to be stopped.
func (h *history) check(ctx context.Context) error {
	if _, err := h.read(ctx); err != nil {
		return fmt.Errorf("read the last value: %w", err)
	}
	seen, writes := map[string]bool{}, 0
	for _, c := range h.calls {
		seen[c.value] = true
	}
	var operations []porcupine.Operation
	for _, c := range h.calls {
		switch {
		case c.outcome == written:
			writes++
		case c.outcome == unknown && !seen[c.next]: // each value is read before it is replaced, so this one was never stored
			continue
		case c.outcome == unknown:
			c.answer = time.Since(h.begun)
		}
		operations = append(operations, porcupine.Operation{Input: c, Call: int64(c.sent), Return: int64(c.answer)})
	}
	if writes == 0 {
		return errors.New("no write was acknowledged, so there is nothing to check")
	}
	if !porcupine.CheckOperations(register, operations) {
		return fmt.Errorf("the history of %d reads and writes is not linearizable: a write was lost or refused although it was stored, or a read was stale", len(operations))
	}
	return nil
}
