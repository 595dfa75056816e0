// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"
)

// configTick is the interval at which the file is read. A mounted ConfigMap
// changes by a symbolic link two directories up, which a watch of the file does
// not detect.
const configTick = 5 * time.Second

// errConfigChanged ends the program, like a change ends kube-proxy: the service
// manager starts it again, and nothing in the kernel changes meanwhile.
var errConfigChanged = errors.New("the configuration file changed: exiting in order to restart with it")

// configWatch waits until the content of the configuration file changes.
type configWatch struct {
	path  string
	now   []byte // current content
	check func([]byte) error
	log   *slog.Logger
	ticks <-chan time.Time
}

// run returns errConfigChanged when there is new content without faults. With
// faults the program would not start again, so it continues with the previous
// configuration.
func (w configWatch) run(ctx context.Context) error {
	seen := w.now
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.ticks:
		}
		data, err := os.ReadFile(w.path)
		if err != nil || bytes.Equal(data, seen) {
			continue // the file is being replaced
		}
		seen = data
		if bytes.Equal(data, w.now) {
			continue
		}
		if err := w.check(data); err != nil {
			w.log.Error("the configuration file changed and is invalid; the previous one is still used", "file", w.path, "faults", err)
			continue
		}
		return fmt.Errorf("%s: %w", w.path, errConfigChanged)
	}
}
