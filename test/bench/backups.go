package main

import (
	"context"
	"errors"
	"fmt"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

// backupWay is one way to back an application up and to restore it in another cluster.
type backupWay struct {
	name string
	try  func(scenario.Papers, context.Context) (scenario.Trial, error)
}

// Name implements report.Bench.
func (w backupWay) Name() string { return w.name }

// benchBackups runs in a lab of its own, which it removes. Each way is tried once: the stores
// lock what they get, and a try leaves three copies on the disk.
func benchBackups(ctx context.Context, m measurement) (err error) {
	const row, megabytes = "state/backup-and-restore/2GB", 2000
	if !m.plan.Wants(row) {
		return nil
	}
	config := lab.Config{Name: "state-backups", BinDir: m.bin, Nodes: lab.NodesReal, Storage: true}
	defer func() { err = errors.Join(err, lab.Down(context.WithoutCancel(ctx), "", config.Name, nil)) }()
	f, err := scenario.Boot(ctx, config, func(line string) { fmt.Fprintln(m.plan.Progress, line) })
	if err != nil {
		return err
	}
	if err := f.AddVelero(ctx); err != nil {
		return err
	}
	measure := func(ctx context.Context, way backupWay) (float64, error) {
		trial, err := f.TryBackup(ctx, megabytes, way.try)
		fmt.Fprintf(m.plan.Progress, "%s: backup %.1f s, restore %.1f s\n", way.name, trial.Backup.Seconds(), trial.Restore.Seconds())
		return (trial.Backup + trial.Restore).Seconds(), err
	}
	// A lab's first trial is the slowest, whichever way it takes.
	if _, err := measure(ctx, backupWay{"warming up", scenario.Papers.ByVelero}); err != nil {
		return err
	}
	return report.Measured[backupWay]{Name: row, Unit: "s", Better: report.Lower, Once: true, Measure: measure}.
		Run(ctx, m.plan, backupWay{"tripod", scenario.Papers.ByPolicy}, backupWay{"velero", scenario.Papers.ByVelero})
}
