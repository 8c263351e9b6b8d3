package main

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	metadataKey = regexp.MustCompile(`^([a-z]+\.)*tripod\.dev/[a-z-]+$`)
	// otherName matches the constants whose values look like keys but name something else.
	otherName = regexp.MustCompile(`(?i)signer|secretType|extension`)
)

// metadataKinds are the sections of the page. The name of a key's constant decides its section.
var metadataKinds = []struct{ word, heading string }{
	{"label", "Labels"}, {"annotation", "Annotations"}, {"finalizer", "Finalizers"}, {"", "Other keys"},
}

func writeLabels(p *page, code *source) error {
	p.text("This page lists the keys under `tripod.dev` that Tripod reads or writes on Kubernetes objects and audit events. " +
		"Set a key yourself only if its description or the manual tells you to. The last column names the packages that declare the key.")
	keys := slices.DeleteFunc(slices.Clone(code.constants), func(c constant) bool {
		return !metadataKey.MatchString(c.value) || otherName.MatchString(c.name)
	})
	listed := map[string]bool{}
	for _, kind := range metadataKinds {
		declarations := map[string][]constant{}
		for _, c := range keys {
			if strings.Contains(strings.ToLower(c.name), kind.word) && (kind.word != "" || !listed[c.value]) {
				declarations[c.value] = append(declarations[c.value], c)
			}
		}
		if len(declarations) == 0 {
			continue
		}
		p.heading(2, kind.heading)
		p.table("Key", "Description", "Source")
		for _, key := range slices.Sorted(maps.Keys(declarations)) {
			listed[key] = true
			var description string
			var directories []string
			for _, c := range declarations[key] {
				description += code.withValues(c.directory, c.comment)
				directories = append(directories, c.directory)
			}
			description = cmp.Or(code.descriptions.Keys[key], description)
			p.row(spans(key), p.required(key+" in "+directories[0], description), spans(slices.Compact(directories)...))
		}
	}
	return nil
}
