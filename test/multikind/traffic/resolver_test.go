package traffic_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/traffic"
)

func TestResolverWaitsOnlyOnceForAServerThatIsDown(t *testing.T) {
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var queries atomic.Int32
	go func() {
		for buffer := make([]byte, 512); ; queries.Add(1) {
			if _, _, err := silent.ReadFrom(buffer); err != nil {
				return
			}
		}
	}()
	resolver := &traffic.Resolver{Servers: []string{serveName(t), silent.LocalAddr().String()}, Timeout: time.Second}
	for range 6 {
		if _, err := resolver.Resolve(t.Context(), "ledger.example.test"); err != nil {
			t.Fatal(err)
		}
	}
	if n := queries.Load(); n != 1 {
		t.Errorf("the server that is down got %d of 6 queries, want 1", n)
	}
}
