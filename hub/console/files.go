package console

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// dist is generated from the folder web by `make console`.
//
//go:embed dist
var dist embed.FS

//go:embed dist/index.html
var page string

// types are named here because a machine's own table of types may say otherwise.
var types = map[string]string{".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".svg": "image/svg+xml", ".txt": "text/plain; charset=utf-8"}

type file struct {
	plain, packed []byte
	digest        string
}

// files are packed when the first browser comes.
var files = sync.OnceValue(func() map[string]file {
	all := map[string]file{}
	entries, _ := fs.ReadDir(dist, "dist") // embedded, as each file below
	for _, entry := range entries {
		if types[path.Ext(entry.Name())] == "" {
			continue
		}
		plain, _ := dist.ReadFile("dist/" + entry.Name())
		var packed bytes.Buffer
		packer := gzip.NewWriter(&packed)
		_, _ = packer.Write(plain) // into memory
		_ = packer.Close()
		all[entry.Name()] = file{plain, packed.Bytes(), fmt.Sprintf("%.12x", sha256.Sum256(plain))}
	}
	return all
})

func serveFile(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	f, found := files()[name]
	if !found {
		http.NotFound(w, r)
		return
	}
	header, content := w.Header(), f.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		header.Set("Content-Encoding", "gzip")
		content = f.packed
	}
	header.Add("Vary", "Accept-Encoding")
	header.Set("Content-Type", types[path.Ext(name)])
	header.Set("Cache-Control", "no-cache")
	header.Set("ETag", `W/"`+f.digest+`"`)
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}

// servePage allows the page its own files and the hub's members, and no string as markup.
// The nonce is for the style sheets that the terminal computes.
func (c *Console) servePage(w http.ResponseWriter, _ *http.Request) {
	nonce, reachable := rand.Text(), "'self'"
	for _, origin := range c.origins() {
		reachable += " " + origin + " wss" + strings.TrimPrefix(origin, "https")
	}
	header := w.Header()
	header.Set("Content-Security-Policy", strings.Join([]string{
		"default-src 'none'", "script-src 'self'", "style-src 'self' 'nonce-" + nonce + "'", "img-src 'self'", "connect-src " + reachable,
		"base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'", "trusted-types 'none'",
	}, "; "))
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Type", "text/html; charset=utf-8")
	_, _ = fmt.Fprint(w, strings.ReplaceAll(page, "NONCE", nonce)) // the client is gone if this fails
}
