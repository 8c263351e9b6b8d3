package parameters

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/hub/api/textfile"
)

// The grammar of postgresql.conf, as src/backend/utils/misc/guc-file.l has it.
var (
	assignment = regexp.MustCompile(`^([^\s='#]+)(?:\s*=\s*|\s+)(?:'((?:[^'\\]|\\.|'')*)'|([^\s='#]+))\s*(?:#.*)?$`)
	escape     = regexp.MustCompile(`''|\\[0-7]{1,3}|\\.`)
	escaper    = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\n", `\n`, "\r", `\r`)
)

// Parse reads the text of a postgresql.conf into settings by their names in lower case. The last
// line of a name counts. With an error it returns the lines before the bad one.
func Parse(text string) (map[string]string, error) {
	settings := map[string]string{}
	for i, line := range strings.Split(plain(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		found := assignment.FindStringSubmatch(line)
		if found == nil {
			return settings, fmt.Errorf("line %d does not have the form NAME = 'VALUE'", i+1)
		}
		settings[strings.ToLower(found[1])] = escape.ReplaceAllStringFunc(found[2], unescape) + found[3]
	}
	return settings, nil
}

func unescape(sequence string) string {
	if code, err := strconv.ParseUint(sequence[1:], 8, 16); err == nil {
		return string([]byte{byte(code)})
	}
	if i := strings.Index("bfnrt", sequence[1:]); i >= 0 {
		return "\b\f\n\r\t"[i : i+1]
	}
	return sequence[1:]
}

// Format writes settings as lines of a postgresql.conf. No value can leave its line.
func Format(settings map[string]string) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%s = '%s'\n", name, escaper.Replace(settings[name]))
	}
	return text.String()
}

// plain takes away what an editor on Windows has added.
func plain(text string) string { return string(textfile.Plain([]byte(text))) }
