package istio

import (
	"testing"

	"tripod.dev/tripod/member-agent/internal/traffic/routingtest"
)

func TestMain(m *testing.M) { routingtest.Main(m, "10.200.0.1/16") }
