// Package manualsite serves the manual as a web site. Docsify renders the pages in the browser (decision 0081).
package manualsite

import (
	"bytes"
	"embed"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"
)

// dist is generated from hub/console/web/src/manual by `make console`.
//
//go:embed dist
var dist embed.FS

// contentTypes are listed here because a machine's own table of types may differ.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".md": "text/markdown; charset=utf-8", ".txt": "text/plain; charset=utf-8", ".png": "image/png", ".svg": "image/svg+xml",
}

// policy allows no inline script, because the site shares its origin with the console. Mermaid needs inline styles.
const policy = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves the site at the root of its path. It needs no authentication, and reads nothing except pages.
func Handler(pages fs.FS) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(r.URL.Path, "/")
		if name == "" {
			name = "index.html"
		}
		content, err := read(pages, name)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		header := w.Header()
		header.Set("Content-Type", contentTypes[path.Ext(name)])
		header.Set("Content-Security-Policy", policy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cache-Control", "no-cache")
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	})
}

func read(pages fs.FS, name string) ([]byte, error) {
	switch {
	case path.Base(name) == "_sidebar.md":
		return sidebar(pages, name)
	case path.Ext(name) == ".md":
		return page(pages, name)
	case path.Ext(name) == ".png":
		return fs.ReadFile(pages, name)
	}
	return dist.ReadFile("dist/" + name)
}
