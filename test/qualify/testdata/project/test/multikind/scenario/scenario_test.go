package scenario

import (
	"os"
	"strings"
	"testing"
	"time"
)

// started notes the test in the list of runs, and reports whether it has run before.
func started(t *testing.T) bool {
	path := os.Getenv("STATE") + "/runs"
	runs, _ := os.ReadFile(path)
	if err := os.WriteFile(path, append(runs, t.Name()+"\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(runs), t.Name()+"\n")
}

func TestFlaky(t *testing.T) {
	if !started(t) {
		t.Fail()
	}
}

func TestFails(t *testing.T) {
	started(t)
	t.Fail()
}

func TestPanics(t *testing.T) {
	started(t)
	go panic("outside of the test's goroutine")
	<-time.After(time.Hour)
}

func TestSkips(t *testing.T) {
	started(t)
	t.Skip("no gateway")
}

func TestSkipsAPart(t *testing.T) {
	started(t)
	t.Run("part", func(t *testing.T) { t.Skip("no browser") })
}

func TestPasses(t *testing.T) {
	started(t)
	t.Cleanup(func() { t.Attr("figures", "0 lost") })
}

func TestHangs(t *testing.T) {
	t.Log("waiting")
	<-time.After(time.Hour)
}
