// Package keymatch translates the keys of a cell into regular expressions for gateways, which cannot compute a
// remainder. It is pure. The expressions of two cells never match the same key, so their order does not matter.
package keymatch

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// MaxPathLength limits an expression for the path. Traefik ranks one of 900 characters above an exact path.
	MaxPathLength = 512
	// maxHeaderLength is Istio's limit for an expression.
	maxHeaderLength = 1024
	// maxPatterns leaves two of the 64 matches of a Gateway API rule for the header Tripod-Cell.
	maxPatterns = 62
)

// Match selects the requests whose key belongs to one cell.
type Match struct {
	// Header is the header that contains the key. It is empty if the path does.
	Header string
	// Patterns are anchored RE2 expressions, of which one must match.
	Patterns []string
	// Warning is set if the patterns lack some keys because of their size limits.
	Warning string
}

// Compile returns the match of a cell's keys.
func Compile(keys *v1alpha1.KeyRoute) Match {
	m, before, after, limit := Match{Header: keys.Header}, "^", "$", maxHeaderLength
	switch {
	case keys.Cookie != "":
		m.Header, before, after = "Cookie", `^(.*; *)?`+regexp.QuoteMeta(keys.Cookie)+"=", ` *(;.*)?$`
	case keys.Header == "":
		before, after, limit = "^"+regexp.QuoteMeta(keys.PathPrefix), `(/.*)?$`, MaxPathLength
	}
	pinned, allPinned := pack(before+"(", pinnedAlternatives(keys), ")"+after, limit, maxPatterns)
	ordinary, allOrdinary := pack(before+"[-+]?(", slotAlternatives(keys), ")"+after, limit, maxPatterns-len(pinned))
	if !allPinned || !allOrdinary {
		m.Warning = fmt.Sprintf("cell %s needs more routing rules than fit into a gateway route. Some of its requests will reach another cell, "+
			"and the application must forward them", keys.Cell)
	}
	m.Patterns = slices.Concat(pinned, ordinary)
	return m
}

// Target describes the keyed requests in a report. They go where the cell's default target goes.
func Target(keys *v1alpha1.KeyRoute, defaultTarget v1alpha1.RouteTarget) v1alpha1.RouteTarget {
	defaultTarget.Match = "keys of " + keys.Host
	return defaultTarget
}

func pinnedAlternatives(keys *v1alpha1.KeyRoute) (alternatives []string) {
	for _, key := range keys.PinnedKeys {
		switch digits, negative := strings.CutPrefix(regexp.QuoteMeta(key), "-"); {
		case keys.Modulus == 0: // The key may be text.
			alternatives = append(alternatives, regexp.QuoteMeta(key))
		case key == "0":
			alternatives = append(alternatives, `[-+]?0+`)
		case negative:
			alternatives = append(alternatives, `-0*`+digits)
		default:
			alternatives = append(alternatives, `\+?0*`+digits)
		}
	}
	return alternatives
}

// pack joins alternatives into at most maxCount expressions, and reports whether all of them fit.
func pack(before string, alternatives []string, after string, maxLength, maxCount int) (patterns []string, complete bool) {
	space, complete := maxLength-len(before)-len(after), true
	for _, alternative := range alternatives {
		switch last := len(patterns) - 1; {
		case last >= 0 && len(patterns[last])+1+len(alternative) <= space:
			patterns[last] += "|" + alternative
		case len(patterns) < maxCount && len(alternative) <= space:
			patterns = append(patterns, alternative)
		default:
			complete = false
		}
	}
	for i := range patterns {
		patterns[i] = before + patterns[i] + after
	}
	return patterns, complete
}
