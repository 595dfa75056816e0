// SPDX-License-Identifier: Apache-2.0

package task

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Options are those of runc, and the mode of the shim.
type Options struct {
	api.RuncOptions
	// Mode is "node" for the node's service or "pod" for a process of its own. If
	// empty, the service is used if there is one.
	Mode string `json:"Mode"`
	// Service is the socket of the node's service, if not the default.
	Service string `json:"Service"`
}

// ReadOptions decodes the options of a runtime in both forms: containerd sends
// runc's message only for io.containerd.runc.v2, and the TOML of the table for
// runtime types that it does not know (internal/cri/config,
// GenerateRuntimeOptions).
func ReadOptions(a api.Any) (Options, error) {
	var o Options
	switch a.TypeURL {
	case "":
		return o, nil
	case api.RuncOptionsURL:
		return o, wire.Unmarshal(a.Value, &o.RuncOptions)
	case api.RuntimeOptionsURL:
		var r api.RuntimeOptions
		if err := wire.Unmarshal(a.Value, &r); err != nil {
			return o, err
		}
		body := r.ConfigBody
		if len(body) == 0 && r.ConfigPath != "" {
			var err error
			if body, err = os.ReadFile(r.ConfigPath); err != nil {
				return o, fmt.Errorf("read the runtime's options: %w", err)
			}
		}
		return o, readTOML(body, &o)
	}
	return o, api.InvalidArgument.Error("runtime options of type " + a.TypeURL + " are not known")
}

// readTOML returns an error for unknown options: a misspelt option would silently
// have no effect.
func readTOML(body []byte, o *Options) error {
	d := toml.NewDecoder(bytes.NewReader(body))
	err := d.DisallowUnknownFields().Decode(o)
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) {
		var names []string
		for _, e := range unknown.Errors {
			names = append(names, strings.Join(e.Key(), "."))
		}
		return api.InvalidArgument.Error("the runtime has no option " + strings.Join(names, ", ") + " (containerd's configuration)")
	}
	if err != nil {
		return fmt.Errorf("read the runtime's options: %w", err)
	}
	return nil
}

// optionsFile is in the bundle, for removing the container without the service.
const optionsFile = "options.json"

func writeOptions(bundle string, o Options) error {
	data, err := json.Marshal(o)
	if err == nil {
		err = os.WriteFile(filepath.Join(bundle, optionsFile), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the runtime's options: %w", err)
	}
	return nil
}

// SavedOptions reads the options of a container from its bundle. They are empty
// if Create was interrupted before it wrote them.
func SavedOptions(bundle string) (Options, error) {
	var o Options
	data, err := os.ReadFile(filepath.Join(bundle, optionsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	return o, err
}
