package main

import (
	"encoding/json"
	"io/fs"
	"maps"
	"path"
	"slices"
)

func writeHelmValues(p *page, code *source) error {
	charts, err := fs.Glob(code.root, "deploy/*/chart")
	if err != nil {
		return err
	}
	p.text("This page lists the values of the Helm charts. `tripodctl agent-manifest --values` accepts the values of the agent's chart, too.")
	for _, chart := range charts {
		var values schema
		var defaults map[string]json.RawMessage
		if err := code.readYAML(chart+"/values.schema.json", &values); err != nil {
			return err
		}
		if err := code.readYAML(chart+"/values.yaml", &defaults); err != nil {
			return err
		}
		p.heading(2, "The "+path.Base(path.Dir(chart))+" chart")
		p.table("Value", "Type", "Default", "Description")
		for _, name := range slices.Sorted(maps.Keys(values.Properties)) {
			value := values.Properties[name]
			description := p.required(name+" in "+chart+"/values.schema.json", value.Description)
			if element, _ := elementOf(value); len(element.Enum) > 0 {
				description += " Values: " + jsonValues(element.Enum...) + "."
			}
			p.row(spans(name), schemaType(value), spans(string(defaults[name])), description)
		}
	}
	return nil
}
