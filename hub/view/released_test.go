package view

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/released"
)

// The sample has a compression dictionary, a snapshot, and a deletion that was appended later.
func TestReleasedCacheFiles(t *testing.T) {
	released.SampleDirectory(t, "tripod-hub-view.tar.xz", func(t *testing.T) string {
		config := kept(t)
		f, north, _ := bank(t, config)
		defer f.closeFiles()
		for i := range 200 {
			north.put(podResource, "many", fmt.Sprint("p", i), nil, map[string]any{"text": strings.Repeat("confidential ", 20)})
		}
		f.upkeep(t.Context())
		north.sync()
		f.upkeep(t.Context())
		f.clock.Step(time.Minute)
		north.remove(podResource, "web", "front-0")
		north.sync()
		f.upkeep(t.Context())
		return config.Folder
	}, func(t *testing.T, extract func(string)) {
		config := Config{Folder: t.TempDir(), Keys: ring("first")}
		extract(config.Folder)
		f := newFleet(t, config)
		f.clock.Step(time.Minute)
		f = f.restarted()
		if _, header, list := f.fetch("/api/v1/pods", plain); len(names(list)) != 202 || header.Get(AgesHeader) != "north=1m0s, south=1m0s" {
			t.Errorf("the view has %d pods with ages %q, want 202 pods that are one minute old", len(names(list)), header.Get(AgesHeader))
		}
		if got := f.search("fieldSelector=text!=").Total; got != 200 {
			t.Errorf("%d compressed objects have their content, want 200", got)
		}
		if got := hits(f.search("image=nginx&asOf=90s")); got != "north/front-0" {
			t.Errorf("the history has %q, want the deleted pod north/front-0", got)
		}
	})
}
