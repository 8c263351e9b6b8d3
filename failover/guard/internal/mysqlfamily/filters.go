package mysqlfamily

import (
	"context"
	"errors"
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

// checkFilters blocks the promotion of a replica that has had a filter, and has it re-cloned. Calls must not overlap.
func (in *Instance) checkFilters(ctx context.Context) error {
	p := in.lifecycle.place
	status, err := in.Row(ctx, "SHOW REPLICA STATUS")
	if err != nil {
		return err
	}
	// An operator may delete the file to accept the loss, although the filter is still set.
	if filter := findFilter(status); filter != "" && !in.filtered {
		reason := fmt.Sprintf("an administrator has set the replication filter %s, so it may have skipped transactions", filter)
		if err := p.writeGap(filteredTransactionsFile, gap{Reason: reason}); err != nil {
			return err
		}
		in.filtered = true
	}
	found, err := p.readGap(filteredTransactionsFile)
	if found == nil || status["Slave_IO_Running"] != "Yes" && status["Replica_IO_Running"] != "Yes" {
		return err
	}
	return errors.Join(p.RememberApplyFailure(errors.New("the replica must be re-cloned, because "+found.Reason)),
		in.Exec(context.WithoutCancel(ctx), "STOP REPLICA IO_THREAD"))
}
