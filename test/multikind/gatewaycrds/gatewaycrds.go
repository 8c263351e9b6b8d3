// Package gatewaycrds holds the upstream CRDs of Gateway API (standard channel) and of Traefik, for tests and the lab.
// update.sh names their versions and refreshes them.
package gatewaycrds

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"io"
)

//go:embed crds.yaml.gz
var compressed []byte

// YAML returns the CRDs as one stream. They are too large for client-side apply.
func YAML() ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}
