package guardpod

import "strings"

// FlagValue returns the last value of a flag in a command line, or "". The name includes its dashes.
func FlagValue(command []string, name string) (value string) {
	for i, word := range command {
		if rest, found := strings.CutPrefix(word, name+"="); found {
			value = rest
		} else if word == name && i+1 < len(command) {
			value = command[i+1]
		}
	}
	return value
}
