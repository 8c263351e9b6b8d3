package bucket

import (
	"context"
	"io"
	"io/fs"
	"slices"

	"github.com/minio/minio-go/v7"
)

// OpenRaw returns an object as it is stored, in the version that List shows. It is for objects that another tool has encrypted.
func (b Bucket) OpenRaw(ctx context.Context, name string) (io.ReadSeekCloser, Object, error) {
	objects, err := b.List(ctx, name)
	if err != nil {
		return nil, Object{}, err
	}
	i := slices.IndexFunc(objects, func(o Object) bool { return o.Name == name })
	if i < 0 {
		return nil, Object{}, b.failed("read", name, fs.ErrNotExist)
	}
	content, err := b.client.GetObject(ctx, b.Store.Bucket, b.key(name), minio.GetObjectOptions{VersionID: objects[i].version})
	return content, objects[i], b.failed("read", name, err)
}
