// Package mysqlversion says which versions of MySQL the driver, the guard and tripodctl support.
package mysqlversion

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var versionPattern = regexp.MustCompile(`(?:^|Ver )8\.([04])\.(\d+)`)

// Check validates @@version or the output of mysqld --version.
func Check(text string) error {
	if found := versionPattern.FindStringSubmatch(text); found != nil {
		if patch, _ := strconv.Atoi(found[2]); found[1] == "4" || patch >= 33 {
			return nil
		}
	}
	return fmt.Errorf("the version %.200q is not supported: use an image of MySQL 8.0 (8.0.33 or later) or 8.4", strings.TrimSpace(text))
}
