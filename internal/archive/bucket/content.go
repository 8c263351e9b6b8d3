package bucket

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"filippo.io/age"
	"github.com/minio/minio-go/v7"
)

const (
	// partSize is the memory that an upload needs. S3 allows 10,000 parts, so an object can have 156 GiB.
	partSize = 16 << 20
	// Objects below smallSize are uploaded in one request.
	smallSize = 2 << 20
)

// ErrUndecryptable means that an object is damaged, was overwritten, or has another key.
var ErrUndecryptable = errors.New("the object is damaged, or was encrypted with another key")

// Put encrypts and stores content. The object appears only if content has ended without an error.
func (b Bucket) Put(ctx context.Context, name string, content io.Reader) error {
	identity, err := age.ParseX25519Identity(string(b.Key))
	if err != nil {
		return b.failed("encrypt", name, errors.New("the archive key is invalid"))
	}
	encrypted, err := age.EncryptReader(content, identity.Recipient())
	if err != nil {
		return b.failed("encrypt", name, err)
	}
	// Most objects are small, and need neither a part's buffer nor a multipart upload.
	var start bytes.Buffer
	size, err := io.CopyN(&start, encrypted, smallSize)
	body := io.Reader(bytes.NewReader(start.Bytes()))
	if err == nil {
		body, size = io.MultiReader(body, encrypted), -1
	} else if err != io.EOF { //nolint:errorlint // A wrapped EOF is a failure of content.
		return b.failed("write", name, err)
	}
	// A bucket with object lock requires the checksum.
	options := minio.PutObjectOptions{PartSize: partSize, SendContentMd5: true}
	_, err = b.client.PutObject(ctx, b.Store.Bucket, b.key(name), failOnUnexpectedEOF(body, size), size, options)
	return b.failed("write", name, err)
}

// failOnUnexpectedEOF keeps the client from storing a truncated stream, which it would mistake for a short last part.
func failOnUnexpectedEOF(r io.Reader, size int64) io.Reader {
	if size >= 0 {
		return r
	}
	return readerFunc(func(p []byte) (int, error) {
		n, err := r.Read(p)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the content ended unexpectedly")
		}
		return n, err
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Get returns the decrypted content of an object that Put has stored. Reading fails if the object is truncated or damaged.
func (b Bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	identity, err := age.ParseX25519Identity(string(b.Key))
	if err != nil {
		return nil, b.failed("decrypt", name, errors.New("the archive key is invalid"))
	}
	var options minio.GetObjectOptions
	if !b.AsOf.IsZero() {
		objects, err := b.List(ctx, name)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(objects, func(o Object) bool { return o.Name == name })
		if i < 0 {
			return nil, b.failed("read", name, fs.ErrNotExist)
		}
		options.VersionID = objects[i].version
	}
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.Store.Bucket, b.key(name), options)
	if err != nil {
		return nil, b.failed("read", name, err)
	}
	plain, err := age.Decrypt(body, identity)
	if err != nil {
		return nil, errors.Join(b.failed("read", name, fmt.Errorf("%w (%w)", ErrUndecryptable, err)), body.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{plain, body}, nil
}

// PutJSON stores a value as encrypted JSON.
func (b Bucket) PutJSON(ctx context.Context, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return b.failed("encode", name, err)
	}
	return b.Put(ctx, name, bytes.NewReader(text))
}

// GetJSON reads what PutJSON has stored.
func (b Bucket) GetJSON(ctx context.Context, name string, into any) error {
	content, err := b.Get(ctx, name)
	if err != nil {
		return err
	}
	defer content.Close()
	text, err := io.ReadAll(content)
	if err != nil {
		return b.failed("read", name, err)
	}
	return b.failed("decode", name, json.Unmarshal(text, into))
}
