package mysql

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"tripod.dev/tripod/internal/imports/workflow"
)

// Status changes nothing, and may run beside another command.
func (i Importer) Status(ctx context.Context, database string) (workflow.Status, error) {
	o, err := i.open(ctx, database, false)
	defer o.close()
	if err != nil || o.Phase == "" {
		return workflow.Status{}, cmp.Or(err, workflow.ErrNoImport)
	}
	status := workflow.Status{Database: database, Source: o.Source.Host, Phase: o.Phase, PauseSeconds: o.Pause.Seconds()}
	working, err := o.target.isTrue(ctx, fmt.Sprintf("IS_USED_LOCK('%s') AND IS_USED_LOCK('%s')", commandLock, workerLock))
	if err != nil {
		return status, err
	}
	if o.Phase != workflow.Following {
		if working && o.Phase == workflow.Preparing {
			status.Phase = workflow.Copying
		} else if o.Phase != workflow.Completed {
			status.Problems = []string{workflow.Unfinished(o.Phase)}
		}
		return status, nil
	}
	tables, tablesErr := o.target.tables(ctx)
	replication, err := channel{o}.status(ctx)
	if err := cmp.Or(tablesErr, err); err != nil {
		return status, err
	}
	status.Tables, status.CopiedTables = len(tables), len(tables)
	if lag, err := strconv.Atoi(replication["Seconds_Behind_Source"]); err == nil {
		status.LagSeconds = &lag
	}
	problem := workflow.InOrder(ctx, o.connectSource, o.checkServers)
	if !working { // A comparison pauses the applier.
		problem = cmp.Or(problem, channelProblem(replication))
	}
	if problem != nil {
		status.Problems = []string{problem.Error()}
	}
	if o.DifferentTable != "" {
		status.Problems = append(status.Problems, fmt.Sprintf("table %s differed in the last comparison. %s", o.DifferentTable, startOver))
	}
	return status, ctx.Err()
}
