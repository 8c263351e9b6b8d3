package unit

import (
	"os"
	"testing"
)

func TestShort(*testing.T) {}

func TestLong(t *testing.T) {
	if os.Getenv("LONG") == "" {
		t.Skip("`make test-long` runs it")
	}
}

func TestBenchSomething(t *testing.T) { t.Skip("it is a benchmark") }
