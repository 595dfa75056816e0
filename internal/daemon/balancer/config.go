// SPDX-License-Identifier: Apache-2.0

package balancer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/muster-project/muster/templates"
)

// configFile notices changes of the configuration.
type configFile struct {
	path  string
	seen  []byte
	valid templates.Balancer // the last content without a fault
}

// read reports whether the file has another content than at the last call, and
// whether that has faults. While the file is being replaced, nothing changed.
func (f *configFile) read() (changed bool, err error) {
	data, err := os.ReadFile(f.path)
	if err != nil {
		return f.seen == nil, err
	}
	if f.seen != nil && bytes.Equal(data, f.seen) {
		return false, nil
	}
	f.seen = data
	config, err := parseConfig(data)
	if err != nil {
		return true, fmt.Errorf("%s: %w", f.path, err)
	}
	f.valid = config
	return true, nil
}

func parseConfig(data []byte) (templates.Balancer, error) {
	var config templates.Balancer
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&config); err != nil {
		return config, err
	}
	if len(config.Listen) == 0 {
		return config, errors.New("listen is empty: name an address such as 127.0.0.1:7443")
	}
	if len(config.Servers) == 0 {
		return config, errors.New("servers is empty: name an API server such as 10.0.0.11:6443")
	}
	return config, nil
}
