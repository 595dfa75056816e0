// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/inventory"
)

func TestBucket(t *testing.T) {
	const via = "http://proxy.example.org:3128"
	proxy := inventory.Proxy{HTTPS: via, Except: []string{".corp.example", "192.0.2.0/24"}}
	for address, want := range map[string]backup.S3{
		"https://s3.eu-west-1.amazonaws.com/b/p":      {Endpoint: "https://s3.eu-west-1.amazonaws.com", Bucket: "b", Prefix: "p", Proxy: via},
		"https://my.b.s3.eu-west-1.amazonaws.com/p/q": {Endpoint: "https://s3.eu-west-1.amazonaws.com", Bucket: "my.b", Prefix: "p/q", Region: "eu-west-1", Proxy: via},
		"https://b.s3.amazonaws.com/p":                {Endpoint: "https://s3.amazonaws.com", Bucket: "b", Prefix: "p", Proxy: via},
		"https://eu.s3.corp.example/b":                {Endpoint: "https://eu.s3.corp.example", Bucket: "b"},
		"https://192.0.2.9:9000/b":                    {Endpoint: "https://192.0.2.9:9000", Bucket: "b"},
	} {
		if got := bucket(inventory.BackupCopy{S3: address}, proxy); *got != want {
			t.Errorf("%s: %+v, want %+v", address, *got, want)
		}
	}
}
