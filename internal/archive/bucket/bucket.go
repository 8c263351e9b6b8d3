// Package bucket reads and writes the directory of one archive in an S3 store.
package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/oklog/ulid/v2"

	"tripod.dev/tripod/internal/archive"
)

const (
	connectTimeout  = 5 * time.Second
	responseTimeout = 30 * time.Second
	// attempts is low because the callers retry, and report the error meanwhile.
	attempts = 2
)

// Bucket is one archive in one store. Names are relative to the archive's directory. It is safe for concurrent use.
type Bucket struct {
	Store archive.Store
	ID    archive.ID
	Key   archive.Key
	// AsOf is zero, or the time whose object versions are read. Later overwrites and deletions are then ignored.
	AsOf time.Time

	client *minio.Client
}

// Open does not contact the store.
func Open(store archive.Store, id archive.ID, key archive.Key) (Bucket, error) {
	endpoint, err := url.Parse(store.Endpoint)
	if err != nil {
		return Bucket{}, fmt.Errorf("store %s: %w", store.Name, err)
	}
	transport := &http.Transport{
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout, ResponseHeaderTimeout: responseTimeout,
		IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 8, DisableCompression: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if store.CA != "" {
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(store.CA))
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.NewStaticV4(store.AccessKeyID, store.SecretAccessKey, ""), Secure: endpoint.Scheme == "https", Region: store.Region,
		Transport: transport, MaxRetries: attempts,
	})
	if err != nil {
		return Bucket{}, fmt.Errorf("store %s: %w", store.Name, err)
	}
	return Bucket{Store: store, ID: id, Key: key, client: client}, nil
}

// Directory is the key of the archive's directory, without a trailing slash.
func (b Bucket) Directory() string { return path.Join(b.Store.Prefix, b.ID.Path()) }

func (b Bucket) key(name string) string {
	if b.Directory() == "" {
		return name
	}
	return b.Directory() + "/" + name
}

// failed names the store and the object. The result wraps fs.ErrNotExist if the object is missing.
func (b Bucket) failed(action, name string, err error) error {
	if err == nil {
		return nil
	}
	if response := (minio.ErrorResponse{}); errors.As(err, &response) && response.Code == minio.NoSuchKey {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("cannot %s %s in the store %s: %w", action, b.key(name), b.Store.Name, err)
}

// Object is a stored file.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time

	version string
}

// List returns the objects whose names start with prefix, sorted by name.
func (b Bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	var objects []Object
	newest := map[string]minio.ObjectInfo{}
	options := minio.ListObjectsOptions{Prefix: b.key(prefix), Recursive: true, WithVersions: !b.AsOf.IsZero()}
	for info := range b.client.ListObjectsIter(ctx, b.Store.Bucket, options) {
		if info.Err != nil {
			return nil, b.failed("list", prefix, info.Err)
		}
		if info.LastModified = writtenAt(info); !b.AsOf.IsZero() && info.LastModified.After(b.AsOf) {
			continue
		}
		if known, ok := newest[info.Key]; !ok || info.LastModified.After(known.LastModified) {
			newest[info.Key] = info
		}
	}
	// The iterator ends without an error when its context does.
	if err := ctx.Err(); err != nil {
		return nil, b.failed("list", prefix, err)
	}
	for key, info := range newest {
		if !info.IsDeleteMarker && !strings.HasSuffix(key, "/") {
			objects = append(objects, Object{Name: strings.TrimPrefix(key, b.key("")), Size: info.Size, Modified: info.LastModified, version: info.VersionID})
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return objects, nil
}

// writtenAt corrects versitygw 1.8, which dates a version by the time at which it was replaced. Its version IDs are ULIDs,
// which contain the time of the write. The IDs of other servers have another form.
func writtenAt(info minio.ObjectInfo) time.Time {
	if id, err := ulid.ParseStrict(info.VersionID); err == nil {
		return ulid.Time(id.Time())
	}
	return info.LastModified
}

// Delete removes an object. In a bucket with versions, it only adds a delete marker.
func (b Bucket) Delete(ctx context.Context, name string) error {
	return b.failed("delete", name, b.client.RemoveObject(ctx, b.Store.Bucket, b.key(name), minio.RemoveObjectOptions{}))
}

// LockedDays returns the bucket's default retention. Only compliance mode counts, because an administrator can lift governance mode.
func (b Bucket) LockedDays(ctx context.Context) (int32, error) {
	_, mode, validity, unit, err := b.client.GetObjectLockConfig(ctx, b.Store.Bucket)
	if minio.ToErrorResponse(err).Code == "ObjectLockConfigurationNotFoundError" {
		return 0, nil
	}
	if err != nil || mode == nil || validity == nil || unit == nil || *mode != minio.Compliance {
		return 0, b.failed("read the object lock of", "", err)
	}
	if *unit == minio.Years {
		return 365 * int32(*validity), nil
	}
	return int32(*validity), nil
}
