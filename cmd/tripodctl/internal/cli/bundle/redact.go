package bundle

import (
	"regexp"
	"slices"
)

const (
	redacted    = "[redacted]"
	secretWords = `password|passwd|passphrase|pwd|token|api[-_]?key|access[-_]?key|secret[-_]?key|client[-_]?secret|authorization`
)

var (
	// freeFormFields hold whatever a user has put there: a hook's headers, a command, the value of a patch, or
	// the template of a KeySpace.
	freeFormFields = []string{"headers", "env", "command", "args", "before", "value", "template"}
	// droppedFields repeat other fields, or only describe them.
	droppedFields = []string{"managedFields", "kubectl.kubernetes.io/last-applied-configuration"}
	secretField   = regexp.MustCompile(`(?i)` + secretWords)

	textRules = []struct {
		pattern     *regexp.Regexp
		replacement string
	}{
		{regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|$)`), redacted},
		{regexp.MustCompile(`(?i)([a-z][a-z0-9+.-]*://)[^/\s"]*@`), "${1}" + redacted + "@"},
		// The first record of a release order's report quotes its spec, with the commands and environments of its Jobs.
		{regexp.MustCompile(`\{\\"applications\\":\[.*`), redacted},
		// The path of a webhook is often its password.
		{regexp.MustCompile(`(?i)(https?://[^/\s"?]+)[/?][^\s"\\]+`), "${1}/" + redacted},
		{regexp.MustCompile(`(?i)\b(bearer|basic) +[\w.~+/=-]{8,}`), "${1} " + redacted},
		{regexp.MustCompile(`\beyJ[\w-]+\.[\w-]+\.[\w-]*`), redacted},
		{regexp.MustCompile(`(?i)((?:` + secretWords + `)\\?["']? *[=:] *|(?:password|identified by) +)(?:'[^'\n]*'|\\?"[^"\n]*")`), "${1}" + redacted},
		{regexp.MustCompile(`(?i)((?:` + secretWords + `)=)[^\s"&\[]+`), "${1}" + redacted},
	}
)

func redactText(text string) string {
	for _, rule := range textRules {
		text = rule.pattern.ReplaceAllString(text, rule.replacement)
	}
	return text
}

// redactValue changes decoded JSON in place, and returns it.
func redactValue(value any) any {
	switch v := value.(type) {
	case string:
		return redactText(v)
	case []any:
		for i := range v {
			v[i] = redactValue(v[i])
		}
	case map[string]any:
		_, isBackupHook := v["pods"]
		_, isMeasurement := v["result"]
		for name, field := range v {
			_, isText := field.(string)
			_, isMap := field.(map[string]any) // The values of a cell are a map, and those of a label selector are a list.
			switch {
			case slices.Contains(droppedFields, name):
				delete(v, name)
			case isMeasurement && name == "value":
			case slices.Contains(freeFormFields, name), name == "after" && isBackupHook, name == "values" && isMap, isText && secretField.MatchString(name):
				v[name] = redacted
			default:
				v[name] = redactValue(field)
			}
		}
	}
	return value
}
