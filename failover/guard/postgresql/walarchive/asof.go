package walarchive

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// serveAsOf shows pgBackRest the object versions that the catalog was computed from, through a read-only endpoint on the
// loopback interface. The endpoint serves only ciphertext, below a bucket name that cannot be guessed.
//
// pgBackRest's own --repo-target-time would choose other versions on servers that report when a version was replaced
// instead of when it was written.
func serveAsOf(ctx context.Context, store bucket.Bucket) (view archive.Store, stop func(), _ error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return view, nil, err
	}
	view = archive.Store{Endpoint: "http://" + listener.Addr().String(), Bucket: strings.ToLower(rand.Text()),
		Region: "none", AccessKeyID: "none", SecretAccessKey: "none"}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		// A restore lists only a stanza's history files, and Ship stores none.
		if strings.Trim(request.URL.Path, "/") == view.Bucket && request.URL.Query().Has("list-type") {
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			return
		}
		name, ok := strings.CutPrefix(request.URL.Path, "/"+view.Bucket+"/"+store.Directory()+"/")
		if !ok || request.Method != http.MethodGet && request.Method != http.MethodHead {
			http.Error(w, "only the archive's objects can be read", http.StatusForbidden)
			return
		}
		switch content, object, err := store.OpenRaw(request.Context(), name); {
		case errors.Is(err, fs.ErrNotExist):
			http.NotFound(w, request)
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadGateway)
		default:
			defer content.Close()
			w.Header().Set("Content-Type", "application/octet-stream")
			http.ServeContent(w, request, "", object.Modified, content)
		}
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // pgBackRest reports a server that has failed.
	}()
	return view, func() {
		_ = server.Close()
		<-done
	}, nil
}
