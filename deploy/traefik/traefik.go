// Package traefik holds the manifests that install Traefik as a cluster's gateway for the traffic driver Gateway.
package traefik

import "embed"

//go:embed *.yaml
var files embed.FS

// Manifests returns all manifests as one YAML stream, in the order in which they can be applied.
// They require the CRDs of Gateway API and of Traefik.
func Manifests() (stream []byte) {
	entries, _ := files.ReadDir(".") // Reading embedded files cannot fail.
	for _, entry := range entries {
		content, _ := files.ReadFile(entry.Name())
		stream = append(append(stream, "---\n"...), content...)
	}
	return stream
}
