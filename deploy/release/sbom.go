package main

import (
	"debug/buildinfo"
	"encoding/json"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
)

type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl,omitempty"`
}

// writeSBOM lists the modules that the linker recorded in the programs, as CycloneDX.
func writeSBOM(out io.Writer, version string, programs []string) error {
	found := map[component]bool{}
	add := func(name, version string) {
		found[component{"library", name, version, "pkg:golang/" + name + "@" + url.QueryEscape(version)}] = true
	}
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			return err
		}
		add("stdlib", strings.TrimPrefix(info.GoVersion, "go"))
		for _, module := range info.Deps {
			add(module.Path, module.Version)
		}
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
		"metadata":   map[string]any{"component": component{Type: "application", Name: "tripod", Version: version}},
		"components": slices.SortedFunc(maps.Keys(found), func(a, b component) int { return strings.Compare(a.PURL, b.PURL) }),
	})
}
