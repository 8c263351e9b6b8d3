// Package cryptfile encrypts the files that a hub member keeps beside its store.
//
// A file is a row of frames, each a length and AES-256-GCM text. Every file has a key of its
// own, and a frame's number is its nonce, so a frame that is changed, moved or taken out is
// found. A cut end is not: the owner of a file keeps its length elsewhere if that matters.
// The file's key is kept wrapped by the transformer that encrypts the hub's Secrets.
package cryptfile

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"k8s.io/apiserver/pkg/storage/value"
)

// ErrDamaged is a frame that was not written so, or not at this place.
var ErrDamaged = errors.New("the encrypted file is damaged")

// MostBytes is the size of the largest frame.
const MostBytes = 32 << 20

const (
	keyBytes    = 32
	lengthBytes = 4
)

// purpose keeps a wrapped key from being taken for a value of the store.
var purpose = value.DefaultContext("tripod.dev/key of a file")

// Key encrypts one file.
type Key struct {
	// Wrapped is the form in which the key may be stored.
	Wrapped []byte
	// Stale is true if the hub would wrap the key differently now, and may soon forget how it did.
	Stale bool

	plain []byte
	aead  cipher.AEAD
}

// NewKey makes the key of a new file.
func NewKey(ctx context.Context, hub value.Transformer) (Key, error) {
	plain := make([]byte, keyBytes)
	_, _ = rand.Read(plain) // it never fails
	return Key{plain: plain}.Rewrap(ctx, hub)
}

// OpenKey unwraps a stored key.
func OpenKey(ctx context.Context, hub value.Transformer, wrapped []byte) (Key, error) {
	plain, stale, err := hub.TransformFromStorage(ctx, slices.Clone(wrapped), purpose)
	if err != nil {
		return Key{}, fmt.Errorf("cannot decrypt the file's encryption key: %w", err)
	}
	return Key{Wrapped: wrapped, Stale: stale, plain: plain}.ready()
}

// Rewrap returns the same key, wrapped as the hub does now.
func (k Key) Rewrap(ctx context.Context, hub value.Transformer) (Key, error) {
	wrapped, err := hub.TransformToStorage(ctx, slices.Clone(k.plain), purpose)
	if err != nil {
		return Key{}, fmt.Errorf("cannot encrypt the file's encryption key: %w", err)
	}
	return Key{Wrapped: wrapped, plain: k.plain}.ready()
}

func (k Key) ready() (Key, error) {
	block, err := aes.NewCipher(k.plain)
	if err == nil {
		k.aead, err = cipher.NewGCM(block)
	}
	if err != nil {
		return Key{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return k, nil
}

func nonce(frame uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 4, 12), frame) }

// Writer appends frames. A key must never have a second Writer: the nonces would repeat.
type Writer struct {
	to     io.Writer
	key    Key
	frames uint64
	buffer []byte
}

// NewWriter writes the first frame next.
func NewWriter(to io.Writer, key Key) *Writer { return &Writer{to: to, key: key} }

// Append writes one frame with one call, and returns the bytes written. After an error no
// later frame can be read.
func (w *Writer) Append(plain []byte) (int, error) {
	size := len(plain) + w.key.aead.Overhead()
	if size > MostBytes {
		return 0, fmt.Errorf("a block of %d bytes exceeds the internal limit of %d bytes for encrypted files. Report this as a bug",
			size, MostBytes)
	}
	frame := w.key.aead.Seal(binary.BigEndian.AppendUint32(w.buffer[:0], uint32(size)), nonce(w.frames), plain, nil)
	w.frames++
	if cap(frame) <= 64<<10 {
		w.buffer = frame
	}
	return w.to.Write(frame)
}

// Reader reads frames, also of a file that still grows.
type Reader struct {
	from   io.ReaderAt
	key    Key
	offset int64
	frames uint64
	buffer []byte
}

// NewReader reads the first frame at offset.
func NewReader(from io.ReaderAt, offset int64, key Key) *Reader {
	return &Reader{from: from, offset: offset, key: key}
}

// Next returns a frame, which is valid until the next call. At the end of the file, also in
// the middle of a frame, it returns io.EOF and may be called again later.
func (r *Reader) Next() ([]byte, error) {
	var length [lengthBytes]byte
	if n, err := r.from.ReadAt(length[:], r.offset); n < lengthBytes {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(length[:]))
	if size > MostBytes {
		return nil, fmt.Errorf("%w at byte %d", ErrDamaged, r.offset)
	}
	r.buffer = slices.Grow(r.buffer[:0], size)[:size]
	if n, err := r.from.ReadAt(r.buffer, r.offset+lengthBytes); n < size {
		return nil, err
	}
	plain, err := r.key.aead.Open(r.buffer[:0], nonce(r.frames), r.buffer, nil)
	if err != nil {
		return nil, fmt.Errorf("%w at byte %d", ErrDamaged, r.offset)
	}
	r.offset += int64(lengthBytes + size)
	r.frames++
	return plain, nil
}
