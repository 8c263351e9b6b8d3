package main

import (
	"context"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/postgresql"
	"tripod.dev/tripod/failover/guard/volume"
)

func releaseCommand() *cobra.Command {
	var f flags
	var epoch int64
	var check bool
	c := &cobra.Command{
		Use: "release", Short: "Make a plain PostgreSQL of a stopped primary; `tripodctl remove protection` runs this, with the flags of run",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if f.engine.User, err = lowerUser(f.user); err != nil {
				return err
			}
			if check {
				return checkRelease(f, epoch, c.OutOrStdout())
			}
			return withCopy(c.Context(), f.engine, f.volume, func(_ *postgresql.Engine, copies *postgresql.Copies) error {
				return release(c.Context(), copies, f.volume, epoch)
			})
		},
	}
	f.addTo(c)
	c.Flags().Int64Var(&epoch, "epoch", 0, "the dataset's epoch, of which this copy must be the primary")
	c.Flags().BoolVar(&check, "check", false, "change nothing, and print how the released database is run")
	return c
}

// checkRelease works beside the running guard.
func checkRelease(f flags, epoch int64, out io.Writer) error {
	var memory guard.Memory
	if err := volume.Peek(f.volume, &memory); err != nil {
		return err
	}
	if err := memory.MayRelease(epoch); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(postgresql.Unguarded(f.engine, f.volume))
}

func release(ctx context.Context, copies *postgresql.Copies, dir string, epoch int64) error {
	var memory guard.Memory
	if err := volume.Peek(dir, &memory); err != nil {
		return err
	}
	if memory.Formed || !copies.Released() {
		if err := memory.MayRelease(epoch); err != nil {
			return err
		}
		if err := copies.Release(ctx); err != nil {
			return err
		}
	}
	return copies.RemoveGuardFiles()
}
