// Package wildcard matches text against patterns in which * stands for any text, and every
// other character for itself.
package wildcard

import "strings"

// Match reports whether all of text fits the pattern. It never backtracks.
func Match(pattern, text string) bool {
	first, rest, open := strings.Cut(pattern, "*")
	if !open {
		return pattern == text
	}
	text, ok := strings.CutPrefix(text, first)
	for ok {
		var piece string
		if piece, rest, open = strings.Cut(rest, "*"); !open {
			return strings.HasSuffix(text, piece)
		}
		_, text, ok = strings.Cut(text, piece)
	}
	return false
}

// Admits reports whether text fits one of the patterns, or there are none.
func Admits[T ~string](patterns []T, text string) bool {
	for _, pattern := range patterns {
		if Match(string(pattern), text) {
			return true
		}
	}
	return len(patterns) == 0
}
