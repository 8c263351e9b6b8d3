// Package hosts contains the Helm chart that releases a systemd service on hosts. docs/hosts.md describes it.
package hosts

import "embed"

// Chart holds the directory chart.
//
//go:embed chart
var Chart embed.FS
