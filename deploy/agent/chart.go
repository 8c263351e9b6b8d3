package agent

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/template"
)

// DefaultValues is the chart's values.yaml, with its comments.
//
//go:embed chart/values.yaml
var DefaultValues []byte

//go:embed chart/templates/*.yaml
var templates embed.FS

// helmFunctions are the functions of Helm that the chart may use (decision 0027).
var helmFunctions = template.FuncMap{
	"b64enc":    func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) },
	"sha256sum": func(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) },
	"list":      func(items ...any) []any { return items },
	"has":       func(item any, list []any) bool { return slices.Contains(list, item) },
	"int": func(value any) int {
		number, _ := value.(float64)
		return int(number)
	},
	"toJson": func(value any) (string, error) {
		text, err := json.Marshal(value)
		return string(text), err
	},
	"join": func(separator string, list []any) string {
		var texts []string
		for _, item := range list {
			texts = append(texts, fmt.Sprint(item))
		}
		return strings.Join(texts, separator)
	},
}

var chart = template.Must(template.New("").Funcs(helmFunctions).ParseFS(templates, "chart/templates/*.yaml"))

// RenderChart returns the objects that Helm makes of the chart of a version, in the
// order in which kubectl must apply them.
func RenderChart(version string, values Values) ([]byte, error) {
	if err := values.Validate(); err != nil {
		return nil, err
	}
	all, err := values.withDefaults()
	if err != nil {
		return nil, err
	}
	input := map[string]Values{"Values": all, "Chart": {"AppVersion": version}, "Release": {"Namespace": ""}}
	var parts [][]byte
	for _, name := range []string{"namespace.yaml", "rights.yaml", "admission.yaml", "networkpolicy.yaml", "agent.yaml"} {
		var out bytes.Buffer
		if err := chart.ExecuteTemplate(&out, name, input); err != nil {
			return nil, fmt.Errorf("cannot render the agent's manifest: %w", err)
		}
		if out.Len() > 0 {
			parts = append(parts, out.Bytes())
		}
	}
	return bytes.Join(parts, []byte("---\n")), nil
}
