// Package mcsconformance builds the upstream conformance suite of the Multi-Cluster Services API, which
// scenario S103 runs. It is a module of its own, because nothing else needs Ginkgo.
package mcsconformance

import (
	"testing"

	"sigs.k8s.io/mcs-api/conformance"
)

func TestConformance(t *testing.T) { conformance.TestConformance(t) }
