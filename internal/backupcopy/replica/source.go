// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
)

// Source is a control plane that runs Handler.
type Source struct {
	Client *http.Client
	URL    string // without a path
}

const (
	listTimeout = 30 * time.Second
	// maxList bounds the memory for a list of backups, in bytes. One has about 4 KiB.
	maxList = 16 << 20
)

func (s Source) list(ctx context.Context) ([]backup.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	body, err := s.Get(ctx, "")
	if err != nil {
		return nil, err
	}
	defer body.Close()
	var entries []backup.Entry
	if err := json.NewDecoder(io.LimitReader(body, maxList)).Decode(&entries); err != nil {
		return nil, fmt.Errorf("read the list of backups of %s: %w", s.URL, err)
	}
	return entries, nil
}

// Get opens a file of a backup.
func (s Source) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+Path+name, nil)
	if err != nil {
		return nil, err
	}
	response, err := s.Client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the status is enough
	return nil, fmt.Errorf("%s: %s: %s", s.URL, response.Status, strings.TrimSpace(string(reason)))
}
