package mysqlfamily

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/server"
)

// A replica skips transactions if it has a replication filter, or connects at a file offset. Its position does not show that.

// findFilter describes such a setting in a row of SHOW REPLICA STATUS, or returns "". An import uses filters on a channel of its own.
func findFilter(status server.Row) string {
	if status["Channel_Name"] != "" {
		return ""
	}
	for _, column := range slices.Sorted(maps.Keys(status)) {
		if strings.HasPrefix(column, "Replicate_") && status[column] != "" {
			return "the replication filter " + strings.ToLower(column)
		}
	}
	// The guard replays relay logs by file offset, but without a receiver.
	receives := status["Slave_IO_Running"] == "Yes" || status["Replica_IO_Running"] == "Yes"
	if receives && (status["Using_Gtid"] == "No" || status["Auto_Position"] == "0") {
		return "a binlog file and offset in place of the replica's GTIDs"
	}
	return ""
}

// checkFilters blocks the promotion of a replica that has had such a setting. Calls must not overlap.
func (in *Instance) checkFilters(status server.Row) error {
	filter := findFilter(status)
	if filter == "" || in.filtered { // An operator may delete the file to accept the loss, although the filter is still set.
		return nil
	}
	reason := fmt.Sprintf("an administrator has set %s, so it may have skipped transactions", filter)
	err := in.lifecycle.place.writeGap(filteredTransactionsFile, gap{Reason: reason})
	in.filtered = err == nil
	return err
}
