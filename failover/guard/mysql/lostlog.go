package mysql

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

// StandbyPosition implements guard.LogComparer. It omits the standby's errant transactions.
func (c copier) StandbyPosition(ctx context.Context, address string) (string, error) {
	standby, _, err := c.ConnectToSource(ctx, address)
	if err != nil {
		return "", err
	}
	defer standby.Close()
	state, err := mysqlserver.ReadState(ctx, standby)
	return mysqlserver.Replica{State: state}.OnDisk().String(), err
}

// LostLog implements guard.LogComparer.
func (c copier) LostLog(ctx context.Context, positions []string) (string, error) {
	own, err := c.readContents(ctx)
	if err != nil {
		return "", err
	}
	for _, position := range positions {
		applied, err := gtidset.Parse(position)
		if err != nil {
			return "", err
		}
		if lost := applied.Subtract(own.all); len(lost) > 0 && applied.Contains(own.all) {
			return fmt.Sprintf("the transactions %s", lost), nil
		}
	}
	return "", nil
}
