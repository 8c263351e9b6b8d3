package view

import (
	"bufio"
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzip"
)

// compressFrom is the size from which an answer is compressed for clients that ask
// for it; the API server's own threshold.
const compressFrom = 128 << 10

// openBody begins an answer of about size bytes; end completes it. Writes fail only when
// the client is gone.
func openBody(w http.ResponseWriter, r *http.Request, size int) (body io.Writer, end func()) {
	w.Header().Set("Content-Type", "application/json")
	if size < compressFrom {
		return w, func() {}
	}
	buffered := bufio.NewWriterSize(w, compressFrom)
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		return buffered, func() { _ = buffered.Flush() }
	}
	w.Header().Set("Content-Encoding", "gzip")
	w.Header().Add("Vary", "Accept-Encoding")
	compressed, err := gzip.NewWriterLevel(buffered, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is a constant
	}
	return compressed, func() { _, _ = compressed.Close(), buffered.Flush() }
}

func send(w http.ResponseWriter, r *http.Request, text []byte) {
	body, end := openBody(w, r, len(text))
	defer end()
	_, _ = body.Write(text)
}
