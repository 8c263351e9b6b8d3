package apiserver

import (
	"log/slog"
	"testing"
)

func TestMain(m *testing.M) {
	RouteUpstreamLogs(slog.New(slog.DiscardHandler)) // The tests start etcd before the server.
	m.Run()
}
