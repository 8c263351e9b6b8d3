package main

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/types/known/structpb"
)

func render(t *testing.T, write func(*page, *source) error, directory, goCode string) (string, error) {
	t.Helper()
	code, err := parseSource(fstest.MapFS{directory + "/code.go": {Data: []byte("package example\n" + goCode)}})
	if err != nil {
		t.Fatal(err)
	}
	p := newPage("Example")
	if err := write(p, code); err != nil {
		return "", err
	}
	return p.String(), p.save(filepath.Join(t.TempDir(), "page.md"))
}

func TestDeclarationsAppearOnTheirPage(t *testing.T) {
	for _, c := range []struct {
		write                 func(*page, *source) error
		directory, code, want string
	}{
		{writeLabels, "a", "// LabelNew marks <a> | b.\nconst LabelNew = \"tripod.dev/new\"", "| `tripod.dev/new` marks &lt;a> \\| b. |"},
		{writeConditions, apiDirectory, "// ConditionNew is new.\nconst ConditionNew = \"New\"", "| `New` | `New` is new. |"},
		{writeHubConfig, "hub", "type Config struct {\n// Items are listed.\nItems []Item `json:\"items\"`\n}\n" +
			"type Item struct {\n// MaxAge is a limit.\nMaxAge v1.Duration `json:\"maxAge\"`\n}", "| `items[].maxAge` | duration | `maxAge` is a limit. |"},
		{writeMetrics, "a", `func counter(name, help string, labels ...string) any {
			return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "tripod", Name: name, Help: help}, labels)
		}
		var calls = counter("calls_total", "Calls.", "code")`, "| `tripod_calls_total` | counter | `code` | Calls. |"},
	} {
		if got, err := render(t, c.write, c.directory, c.code); err != nil || !strings.Contains(got, c.want) {
			t.Errorf("the page lacks %q (error: %v):\n%s", c.want, err, got)
		}
	}
}

func TestIncompleteDeclarationsFailGeneration(t *testing.T) {
	for _, c := range []struct {
		write                 func(*page, *source) error
		directory, code, want string
	}{
		{writeLabels, "a", `const LabelNew = "tripod.dev/new"`, "has no description"},
		{writeConditions, apiDirectory, `const ConditionNew = "New"`, "has no description"},
		{writeConditions, "a", `func set(reason string) { set("Inline") }`, "reason Inline in a has no description"},
		{writeHubConfig, "hub", "type Config struct { Name string `json:\"name\"` }", "has no description"},
		{writeMetrics, "a", `var g = prometheus.NewGauge(prometheus.GaugeOpts{Name: "tripod_new"})`, "has no description"},
		{writeMetrics, "a", `var g = prometheus.NewGauge(other.Options())`, "cannot determine the metric's name"},
	} {
		if _, err := render(t, c.write, c.directory, c.code); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the error is %v, want %q", c.code, err, c.want)
		}
	}
}

// The descriptors in generated Go code have no comments.
func TestProtobufDeclarationsWithoutCommentsFailGeneration(t *testing.T) {
	p, file := newPage("Example"), structpb.File_google_protobuf_struct_proto
	writeTypes(p, file.Messages(), file.Enums())
	err := p.save(filepath.Join(t.TempDir(), "page.md"))
	for _, name := range []string{"Struct.fields", "NULL_VALUE"} {
		if err == nil || !strings.Contains(err.Error(), name+" has no description") {
			t.Errorf("the error is %v, want one about %s", err, name)
		}
	}
}
