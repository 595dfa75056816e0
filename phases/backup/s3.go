// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/inventory"
)

// virtualHost matches a host name of AWS that begins with the bucket: BUCKET.s3.REGION.amazonaws.com.
var virtualHost = regexp.MustCompile(`^(.+)\.(s3(?:\.dualstack)?(?:[.-]([a-z]+(?:-[a-z]+)+-\d+))?\.amazonaws\.com(?:\.cn)?)$`)

// bucket converts a place that the inventory has checked. It returns nil for one that is not S3.
func bucket(place inventory.BackupCopy, proxy inventory.Proxy) *backup.S3 {
	u, err := url.Parse(place.S3)
	if err != nil || place.S3 == "" {
		return nil
	}
	b := &backup.S3{Endpoint: u.Scheme + "://" + u.Host, Region: place.Region, Credentials: place.Credentials, CA: place.CA}
	path := strings.Trim(u.Path, "/")
	b.Bucket, b.Prefix, _ = strings.Cut(path, "/")
	if m := virtualHost.FindStringSubmatch(u.Host); m != nil {
		b.Endpoint, b.Bucket, b.Prefix, b.Region = u.Scheme+"://"+m[2], m[1], path, cmp.Or(place.Region, m[3])
	}
	rules := httpproxy.Config{HTTPSProxy: proxy.HTTPS, NoProxy: strings.Join(proxy.Except, ",")}
	if via, _ := rules.ProxyFunc()(u); via != nil { // which fails only in a CGI program
		b.Proxy = proxy.HTTPS
	}
	return b
}
