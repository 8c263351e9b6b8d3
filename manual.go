// Package tripod holds the pages of the manual, which the hub and tripodctl serve. It is at the root of the module because
// embedding cannot reach a parent directory. docs/architecture.md describes the other packages.
package tripod

import "embed"

// Manual has the manual's Markdown pages and pictures, under their paths in the repository.
//
//go:embed *.md docs/*.md docs/*/*.md docs/pictures
var Manual embed.FS
