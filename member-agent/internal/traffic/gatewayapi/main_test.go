package gatewayapi

import (
	"fmt"
	"testing"
	"time"

	"tripod.dev/tripod/member-agent/internal/traffic/routingtest"
)

func TestMain(m *testing.M) { routingtest.Main(m, "10.9.0.1/16") }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for range time.Tick(10 * time.Millisecond) {
		if err := condition(); err == nil || time.Now().After(deadline) {
			must(t, err)
			return
		}
	}
}

func equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}
