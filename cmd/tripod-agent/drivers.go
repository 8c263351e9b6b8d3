package main

import (
	"fmt"
	"strings"
)

// driverSettings reads --driver-settings.
func driverSettings(text string) (map[string]map[string]string, error) {
	settings := map[string]map[string]string{}
	for one := range strings.SplitSeq(text, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		setting, value, ok := strings.Cut(one, "=")
		name, key, _ := strings.Cut(setting, ".")
		if _, twice := settings[name][key]; !ok || name == "" || key == "" || twice {
			return nil, fmt.Errorf("invalid --driver-settings entry %q: use NAME.KEY=VALUE, and each key only once", one)
		}
		if settings[name] == nil {
			settings[name] = map[string]string{}
		}
		settings[name][key] = value
	}
	return settings, nil
}
