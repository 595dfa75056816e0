// SPDX-License-Identifier: Apache-2.0

// Package strictyaml decodes the configuration files of muster's own programs.
package strictyaml

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/yamlerror"
)

// Decode reads one YAML document into out, a pointer to a struct. A key without a field
// is an error, as is a second document.
func Decode(data []byte, out any) error {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	dec.KnownFields(true)
	if err := dec.Decode(out); err != nil {
		return yamlerror.Locate(data, err)
	}
	if err := dec.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return errors.New("more than one YAML document")
	}
	return nil
}
