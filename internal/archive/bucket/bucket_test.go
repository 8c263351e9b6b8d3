package bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/s3store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, locked bool) (Bucket, *s3store.Server) {
	t.Parallel()
	server := s3store.Start(t, "north", locked)
	key, err := archive.NewKey()
	must(t, err)
	b, err := Open(server.Store, archive.ID{Namespace: "pay", Dataset: "ledger", UID: "1"}, key)
	must(t, err)
	return b, server
}

func read(t *testing.T, b Bucket, name string) ([]byte, error) {
	content, err := b.Get(t.Context(), name)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(content)
}

func TestObjectsAreEncryptedAndComplete(t *testing.T) {
	b, server := open(t, false)
	for _, size := range []int64{0, 1000, partSize + 1000} {
		plain, _ := io.ReadAll(io.LimitReader(rand.Reader, size))
		must(t, b.Put(t.Context(), "log/a", bytes.NewReader(plain)))
		got, err := read(t, b, "log/a")
		must(t, err)
		if !bytes.Equal(plain, got) {
			t.Fatalf("an object of %d bytes has changed", size)
		}
		for _, failure := range []error{io.ErrUnexpectedEOF, errors.New("the source failed")} {
			if b.Put(t.Context(), "log/b", io.MultiReader(bytes.NewReader(plain), iotest.ErrReader(failure))) == nil {
				t.Fatalf("stored a stream that failed after %d bytes with %v", size, failure)
			}
		}
	}
	_, err := read(t, b, "log/b")
	if !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the object must be missing, got %v", err)
	}

	must(t, b.Put(t.Context(), "log/a", strings.NewReader("balance")))
	stored, err := server.Client.GetObject(t.Context(), b.Store.Bucket, "fleet/pay/ledger/1/log/a", minio.GetObjectOptions{})
	must(t, err)
	raw, err := io.ReadAll(stored)
	must(t, err)
	if bytes.Contains(raw, []byte("balance")) {
		t.Fatalf("the store has the plain text: %q", raw)
	}
	b.Key, _ = archive.NewKey()
	_, err = read(t, b, "log/a")
	if !errors.Is(err, ErrUndecryptable) {
		t.Fatalf("with another key, got %v", err)
	}

	days, err := b.LockedDays(t.Context())
	must(t, err)
	if days != 0 {
		t.Fatalf("locked for %d days without object lock", days)
	}
}

func TestEarlierVersionsSurviveOverwritesAndDeletions(t *testing.T) {
	b, _ := open(t, true)
	days, err := b.LockedDays(t.Context())
	must(t, err)
	if days != 1 {
		t.Fatalf("locked for %d days, want 1", days)
	}
	must(t, b.Put(t.Context(), "a", strings.NewReader("good")))
	earlier := b
	earlier.AsOf = time.Now()
	// S3 records whole seconds.
	must(t, wait.PollUntilContextCancel(t.Context(), 50*time.Millisecond, true, func(context.Context) (bool, error) {
		return time.Now().Unix() > earlier.AsOf.Unix()+1, nil
	}))
	must(t, b.Put(t.Context(), "a", strings.NewReader("bad")))
	must(t, b.Put(t.Context(), "ab", strings.NewReader("bad")))
	must(t, b.Delete(t.Context(), "a"))

	_, err = read(t, b, "a")
	if !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the object must be missing, got %v", err)
	}
	got, err := read(t, earlier, "a")
	must(t, err)
	if string(got) != "good" {
		t.Fatalf("the earlier version is %q", got)
	}
	objects, err := earlier.List(t.Context(), "")
	must(t, err)
	if len(objects) != 1 {
		t.Fatalf("the earlier objects are %v, want only a", objects)
	}
}
