// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"

	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/text/strictyaml"
)

// Defaults.
const (
	DefaultPath      = "/etc/muster/backup.yaml"
	DefaultDirectory = "/var/lib/muster-backup"
	DefaultKeep      = 8
)

// Config is what `muster-etcd backup` reads. Fields that the file leaves out get their
// defaults.
type Config struct {
	Cluster   string `yaml:"cluster"`
	Host      string `yaml:"host"`      // default: the host name
	Directory string `yaml:"directory"` // of the backups on this host
	Keep      int    `yaml:"keep"`      // number of backups
	// Metrics is a file for the textfile collector of Prometheus' node_exporter;
	// default: metrics.prom in Directory.
	Metrics string `yaml:"metrics"`
	// Recipients are public keys to which backups are encrypted: age1..., ssh-ed25519
	// or ssh-rsa. The private keys belong outside of the cluster.
	Recipients []string `yaml:"recipients"`
	// Files are patterns (filepath.Match) of other files that a backup includes. A
	// pattern without wildcards that matches no file is an error.
	Files    []string `yaml:"files"`
	Etcd     Etcd     `yaml:"etcd"`
	Versions Versions `yaml:"versions"`
	Copies   []Target `yaml:"copies,omitempty"`
}

// Etcd is how the members are reached: their client URLs, and the files of a client
// certificate.
type Etcd struct {
	Endpoints []string `yaml:"endpoints"`
	Cert      string   `yaml:"cert"`
	Key       string   `yaml:"key"`
	CA        string   `yaml:"ca"`
}

// Versions are recorded in each backup.
type Versions struct {
	Kubernetes string `yaml:"kubernetes"`
	Emulated   string `yaml:"emulated,omitempty"` // see Manifest
	Muster     string `yaml:"muster"`
}

// Target is where copies of the backups are kept: one of a directory, a host and a
// bucket.
type Target struct {
	Name string `yaml:"name"`           // in reports and metrics
	Keep int    `yaml:"keep,omitempty"` // number of this host's backups there; default: as on the host

	Directory string `yaml:"directory,omitempty"` // such as a mounted NFS share
	// SameDisk allows a directory on the disk of the backups. Otherwise it is an error,
	// because that is where files go while a share is not mounted.
	SameDisk bool  `yaml:"sameDisk,omitempty"`
	SFTP     *SFTP `yaml:"sftp,omitempty"`
	S3       *S3   `yaml:"s3,omitempty"`
}

// SFTP is a directory on another host.
type SFTP struct {
	Address   string `yaml:"address"` // HOST:PORT
	User      string `yaml:"user"`
	Directory string `yaml:"directory"` // absolute, or relative to the user's home; it exists
	// HostKeys are the public keys of the host, each as "ssh-ed25519 AAAA...". No
	// other key is accepted.
	HostKeys []string `yaml:"hostKeys"`
	// Key is the file of the private key, created at first use with the public key
	// beside it in KEY.pub; default: ssh.key in the directory of the backups.
	Key string `yaml:"key"`
}

// S3 is a bucket of an S3-compatible server.
type S3 struct {
	Endpoint string `yaml:"endpoint"` // https://HOST or https://HOST:PORT
	Bucket   string `yaml:"bucket"`   // it exists
	Prefix   string `yaml:"prefix,omitempty"`
	Region   string `yaml:"region,omitempty"`
	// Credentials is a file as ~/.aws/credentials, readable by its owner only.
	Credentials string `yaml:"credentials"`
	CA          string `yaml:"ca,omitempty"` // file with the server's CA; default: those of the system
	// Proxy is http://HOST:PORT; default: that of the environment, which a unit may not have.
	Proxy string `yaml:"proxy,omitempty"`
}

// Load reads and checks the file.
func Load(path string) (Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Config{}, fmt.Errorf("read backup configuration: %w", err)
	}
	c, err := Parse(data)
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// Parse reads a configuration: unknown keys are faults, defaults are applied, and all
// faults are reported together.
func Parse(data []byte) (Config, error) {
	var c Config
	if err := strictyaml.Decode(data, &c); err != nil {
		return Config{}, fmt.Errorf("parse backup configuration: %w", err)
	}
	c, err := c.withDefaults()
	if err != nil {
		return Config{}, err
	}
	return c, c.Validate()
}

// Render returns the file that Parse reads back to the same value, defaults included.
func (c Config) Render() ([]byte, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	out, err := yaml.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("render backup configuration: %w", err)
	}
	return out, nil
}

func (c Config) withDefaults() (Config, error) {
	if c.Host == "" {
		host, err := os.Hostname()
		if err != nil {
			return c, fmt.Errorf("backup configuration: host: %w", err)
		}
		c.Host = host
	}
	c.Directory = cmp.Or(c.Directory, DefaultDirectory)
	c.Keep = cmp.Or(c.Keep, DefaultKeep)
	c.Metrics = cmp.Or(c.Metrics, filepath.Join(c.Directory, "metrics.prom"))
	c.Copies = append([]Target(nil), c.Copies...)
	for i := range c.Copies {
		t := &c.Copies[i]
		t.Keep = cmp.Or(t.Keep, c.Keep)
		if t.SFTP != nil {
			sftp := *t.SFTP
			sftp.Key = cmp.Or(sftp.Key, filepath.Join(c.Directory, "ssh.key"))
			t.SFTP = &sftp
		}
	}
	return c, nil
}

// plainName matches names that can be part of a file's name.
var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// faults collects what is wrong with a configuration.
type faults []error

func (f *faults) add(format string, args ...any) { *f = append(*f, fmt.Errorf(format, args...)) }

func (f *faults) absolute(path, value string) {
	if !filepath.IsAbs(value) {
		f.add("%s: %q: want an absolute path", path, value)
	}
}

// Validate reports every fault of the configuration with its path.
func (c Config) Validate() error {
	var f faults
	if !plainName.MatchString(c.Cluster) {
		f.add("cluster: %q: want letters, digits, points and hyphens", c.Cluster)
	}
	if !plainName.MatchString(c.Host) {
		f.add("host: %q: want letters, digits, points and hyphens", c.Host)
	}
	f.absolute("directory", c.Directory)
	f.absolute("metrics", c.Metrics)
	if c.Keep < 1 {
		f.add("keep: %d: want one or more", c.Keep)
	}
	if _, err := ParseRecipients(c.Recipients); err != nil {
		f.add("recipients: %w", err)
	}
	for i, pattern := range c.Files {
		path := fmt.Sprintf("files[%d]", i)
		f.absolute(path, pattern)
		if _, err := filepath.Match(pattern, ""); err != nil {
			f.add("%s: %q: %w", path, pattern, err)
		}
	}
	if len(c.Etcd.Endpoints) == 0 {
		f.add("etcd.endpoints: is empty")
	}
	for i, endpoint := range c.Etcd.Endpoints {
		f.url(fmt.Sprintf("etcd.endpoints[%d]", i), endpoint, "https")
	}
	f.absolute("etcd.cert", c.Etcd.Cert)
	f.absolute("etcd.key", c.Etcd.Key)
	f.absolute("etcd.ca", c.Etcd.CA)
	names := map[string]bool{}
	for i, t := range c.Copies {
		path := fmt.Sprintf("copies[%d]", i)
		if names[t.Name] {
			f.add("%s.name: %q: twice", path, t.Name)
		}
		names[t.Name] = true
		f.target(path, t)
	}
	if err := errors.Join(f...); err != nil {
		return fmt.Errorf("backup configuration: %w", err)
	}
	return nil
}

func (f *faults) url(path, value string, schemes ...string) {
	u, err := url.Parse(value)
	if err != nil {
		f.add("%s: %w", path, err)
		return
	}
	for _, scheme := range schemes {
		if u.Scheme == scheme && u.Hostname() != "" && u.Path == "" {
			return
		}
	}
	f.add("%s: %q: want %s://ADDRESS:PORT", path, value, schemes[0])
}

func (f *faults) target(path string, t Target) {
	if !plainName.MatchString(t.Name) {
		f.add("%s.name: %q: want letters, digits, points and hyphens", path, t.Name)
	}
	if t.Keep < 1 {
		f.add("%s.keep: %d: want one or more", path, t.Keep)
	}
	kinds := 0
	if t.Directory != "" {
		kinds++
		f.absolute(path+".directory", t.Directory)
	}
	if t.SFTP != nil {
		kinds++
		f.sftp(path+".sftp", *t.SFTP)
	}
	if t.S3 != nil {
		kinds++
		f.url(path+".s3.endpoint", t.S3.Endpoint, "https", "http")
		f.absolute(path+".s3.credentials", t.S3.Credentials)
		if t.S3.Proxy != "" {
			f.url(path+".s3.proxy", t.S3.Proxy, "http", "https")
		}
		if t.S3.Bucket == "" {
			f.add("%s.s3.bucket: is empty", path)
		}
	}
	if kinds != 1 {
		f.add("%s: want one of directory, sftp and s3, got %d", path, kinds)
	}
}

// Validate reports every fault of the fields.
func (s SFTP) Validate() error {
	var f faults
	f.sftp("sftp", s)
	return errors.Join(f...)
}

func (f *faults) sftp(path string, s SFTP) {
	if _, port, err := net.SplitHostPort(s.Address); err != nil || port == "" {
		f.add("%s.address: %q: want HOST:PORT", path, s.Address)
	}
	if s.User == "" {
		f.add("%s.user: is empty", path)
	}
	if s.Directory == "" {
		f.add("%s.directory: is empty", path)
	}
	f.absolute(path+".key", s.Key)
	if len(s.HostKeys) == 0 {
		f.add("%s.hostKeys: is empty: `ssh-keyscan HOST` prints them; compare them on the host itself", path)
	}
	for i, line := range s.HostKeys {
		if _, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err != nil {
			f.add("%s.hostKeys[%d]: %q: want a public key as \"ssh-ed25519 AAAA...\": %w", path, i, line, err)
		}
	}
}
