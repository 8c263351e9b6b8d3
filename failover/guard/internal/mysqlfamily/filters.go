package mysqlfamily

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/server"
)

// A replica with a replication filter acknowledges transactions that it then skips, and its position does not show that.

// findFilter returns the name of a filter in a row of SHOW REPLICA STATUS, or "". An import uses filters on a channel of its own.
func findFilter(status server.Row) string {
	for _, column := range slices.Sorted(maps.Keys(status)) {
		if strings.HasPrefix(column, "Replicate_") && status[column] != "" && status["Channel_Name"] == "" {
			return strings.ToLower(column)
		}
	}
	return ""
}

// checkFilters blocks the promotion of a replica that has had a filter. Calls must not overlap.
func (in *Instance) checkFilters(status server.Row) error {
	filter := findFilter(status)
	if filter == "" || in.filtered { // An operator may delete the file to accept the loss, although the filter is still set.
		return nil
	}
	reason := fmt.Sprintf("an administrator has set the replication filter %s, so it may have skipped transactions", filter)
	err := in.lifecycle.place.writeGap(filteredTransactionsFile, gap{Reason: reason})
	in.filtered = err == nil
	return err
}
