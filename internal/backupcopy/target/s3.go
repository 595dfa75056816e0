// SPDX-License-Identifier: Apache-2.0

package target

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/storefile"
)

// bucket is a Store of the objects in a bucket whose keys begin with a prefix.
type bucket struct {
	*minio.Client
	name, prefix string // the prefix is empty or ends with a slash
}

func openBucket(c backup.S3) (bucket, error) {
	endpoint, err := url.Parse(c.Endpoint)
	if err != nil {
		return bucket{}, err
	}
	if err := checkSecret(c.Credentials); err != nil {
		return bucket{}, err
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return bucket{}, err
	}
	if c.CA != "" {
		pem, err := os.ReadFile(c.CA)
		if err != nil {
			return bucket{}, err
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return bucket{}, fmt.Errorf("%s has no certificate", c.CA)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	if c.Proxy != "" {
		proxy, err := url.Parse(c.Proxy)
		if err != nil {
			return bucket{}, err
		}
		transport.Proxy = http.ProxyURL(proxy)
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.NewFileAWSCredentials(c.Credentials, "default"), Secure: secure, Region: c.Region, Transport: transport,
	})
	if err != nil {
		return bucket{}, err
	}
	prefix := strings.Trim(c.Prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return bucket{client, c.Bucket, prefix}, nil
}

// checkSecret refuses a file that other users can read.
func checkSecret(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return fmt.Errorf("read the credentials: %w", err)
	}
	if info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("other users may read the credentials in %s: `chmod 600` it", file)
	}
	return nil
}

// partSize is the memory that a large upload needs. 10 000 parts are allowed.
const partSize = 16 << 20

// Put uploads an object, which S3 servers do completely or not at all.
func (b bucket) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := storefile.CheckName(name); err != nil {
		return err
	}
	_, err := b.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{
		ContentType: "application/octet-stream", PartSize: max(partSize, uint64(size)/5000), NumThreads: 1,
		// Object Lock needs a checksum. For it each part is read into memory, from where it can be sent again.
		// To Google the client sends one part of any size.
		SendContentMd5: size <= partSize || !s3utils.IsGoogleEndpoint(*b.EndpointURL()),
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// Get opens an object.
func (b bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := storefile.CheckName(name); err != nil {
		return nil, err
	}
	object, err := b.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	if _, err := object.Stat(); err != nil { // GetObject has sent no request yet
		return nil, errors.Join(fmt.Errorf("read %s: %w", name, err), object.Close())
	}
	return object, nil
}

// List returns the names after the prefix.
func (b bucket) List(ctx context.Context) ([]string, error) {
	var names []string
	for object := range b.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix}) {
		if object.Err != nil {
			return nil, fmt.Errorf("list bucket %s: %w", b.name, object.Err)
		}
		if !strings.HasSuffix(object.Key, "/") {
			names = append(names, path.Base(object.Key))
		}
	}
	return names, nil
}

// Delete removes an object, and its versions as far as the bucket allows that. Otherwise only a lifecycle rule frees their space.
func (b bucket) Delete(ctx context.Context, name string) error {
	if err := storefile.CheckName(name); err != nil {
		return err
	}
	if err := b.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}); err != nil {
		return err
	}
	if err := b.deleteVersions(ctx, b.prefix+name); err != nil {
		slog.Warn("if the bucket keeps versions, give it a lifecycle rule with NoncurrentVersionExpiration, or it grows without limit",
			"bucket", b.name, "object", b.prefix+name, "error", err)
	}
	return ctx.Err()
}

// deleteVersions deletes the markers of deletions last: without them a version that stays would be listed again.
func (b bucket) deleteVersions(ctx context.Context, key string) error {
	var versions, markers []string
	for v := range b.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: key, WithVersions: true, Recursive: true}) {
		switch {
		case v.Err != nil:
			return v.Err
		case v.Key != key:
		case v.IsDeleteMarker:
			markers = append(markers, v.VersionID)
		default:
			versions = append(versions, v.VersionID)
		}
	}
	for _, id := range append(versions, markers...) {
		if err := b.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{VersionID: id}); err != nil {
			return err
		}
	}
	return nil
}
