// SPDX-License-Identifier: Apache-2.0

// Package standby keeps copies of a cluster's backups on hosts of a second site.
//
// These hosts fetch the copies from the control planes of the first site, which have no
// right at the second one: whoever takes over the first site can neither delete nor change
// what the second one has. The key with which they log in there only reads backups, which
// are encrypted.
//
// What a host checks by itself is the checksum of each copy: it is the backup that the
// control plane has restored for a test. To restore it for a test on this host, too, the
// operator's computer has to send the key of that one backup.
package standby

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/text/strictyaml"
)

// DefaultPath is where a host has its configuration.
const DefaultPath = "/etc/muster-standby/config.yaml"

// Config is what `muster-etcd standby` reads.
type Config struct {
	Cluster   string `yaml:"cluster"`
	Directory string `yaml:"directory"` // of the copies
	Metrics   string `yaml:"metrics"`   // file for the textfile collector of Prometheus' node_exporter
	// Keep is how many copies stay. Besides, the last one of each day stays for two weeks:
	// whoever takes over the first site cannot displace it by new backups.
	Keep int `yaml:"keep"`
	// MaxAge is how old the newest copy may become until that is a problem.
	MaxAge  time.Duration `yaml:"maxAge"`
	Sources []Source      `yaml:"sources"`
}

// Source is a control plane of the first site.
type Source struct {
	Name        string `yaml:"name"` // of the host
	backup.SFTP `yaml:",inline"`
}

// Load reads and checks the file.
func Load(path string) (Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Config{}, fmt.Errorf("read the configuration of the standby: %w", err)
	}
	var c Config
	if err := strictyaml.Decode(data, &c); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	if err := c.validate(); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// Render returns the file that Load reads.
func (c Config) Render() ([]byte, error) {
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("configuration of the standby: %w", err)
	}
	out, err := yaml.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("render the configuration of the standby: %w", err)
	}
	return out, nil
}

func (c Config) validate() error {
	var errs []error
	add := func(wrong bool, format string, args ...any) {
		if wrong {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	add(c.Cluster == "", "cluster: is empty")
	add(!filepath.IsAbs(c.Directory), "directory: %q: want an absolute path", c.Directory)
	add(!filepath.IsAbs(c.Metrics), "metrics: %q: want an absolute path", c.Metrics)
	add(c.Keep < 1, "keep: %d: want one or more", c.Keep)
	add(c.MaxAge <= 0, "maxAge: %s: want a duration", c.MaxAge)
	add(len(c.Sources) == 0, "sources: is empty")
	for i, s := range c.Sources {
		add(s.Name == "", "sources[%d].name: is empty", i)
		if err := s.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("sources[%d]: %w", i, err))
		}
	}
	return errors.Join(errs...)
}
