// Command reference generates docs/reference from the source code. `make reference` runs it in the repository's root.
//
// The CLI's page comes from cobra/doc. The other pages combine sources that a generator for one format does not read together:
// HTTP routes are in routes.yaml rather than in the proto files, and Helm values are described in values.schema.json.
// Generation fails if an entry has no description.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

const outputDirectory = "docs/reference"

// pages lists the pages in the order of the index.
var pages = []struct {
	file, title, contents string
	write                 func(*page, *source) error
}{
	{"api.md", "API kinds", "Every field of the `tripod.dev/v1alpha1` kinds", writeAPI},
	{"tripodctl.md", "tripodctl", "Every command and flag of the CLI", writeCLI},
	{"hub-yaml.md", "hub.yaml", "The configuration file of a hub member", writeHubConfig},
	{"helm-values.md", "Helm values", "The values of the hub's and the agent's charts", writeHelmValues},
	{"grpc-http.md", "gRPC and HTTP", "Services, HTTP routes and messages of the hub's API and of dataset drivers", writeGRPC},
	{"metrics.md", "Metrics", "The Prometheus metrics of the hub and the agent", writeMetrics},
	{"alerts.md", "Alerts", "The Prometheus alerting rules", writeAlerts},
	{"conditions.md", "Conditions and reasons", "The condition types and reasons in the status of objects", writeConditions},
	{"labels.md", "Labels and annotations", "The labels, annotations and finalizers that Tripod reads or writes", writeLabels},
}

func main() {
	if err := generate(); err != nil {
		fmt.Fprintln(os.Stderr, "reference:", err)
		os.Exit(1)
	}
}

// generate writes every page that it can, and reports the problems of all pages together.
func generate() error {
	code, err := parseSource(os.DirFS("."))
	if err != nil {
		return err
	}
	if err := code.readYAML(descriptionsFile, &code.descriptions); err != nil {
		return err
	}
	index := newPage("Reference")
	index.text("These pages are generated from the source code. To change one, edit the source and run `make reference`.")
	index.table("Page", "Contents")
	var problems []error
	for _, entry := range pages {
		index.row(fmt.Sprintf("[%s](%s)", entry.title, entry.file), entry.contents)
		p := newPage(entry.title)
		err := entry.write(p, code)
		if err == nil {
			err = p.save(filepath.Join(outputDirectory, entry.file))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", entry.file, err))
		}
	}
	return errors.Join(append(problems, index.save(filepath.Join(outputDirectory, "README.md")))...)
}
