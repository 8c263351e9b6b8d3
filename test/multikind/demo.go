package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/scenario"
)

func demo(which *selection) *cobra.Command {
	rounds := 1
	folder, example := "_demo", "cells"
	command := &cobra.Command{
		Use:   "demo",
		Short: "From nothing to a survived disaster: boot, deploy, lose a center under traffic, audit",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 || rounds > 100 {
				return fmt.Errorf("rounds is %d: use 1 to 100", rounds)
			}
			run := map[string]func(context.Context, scenario.DemoConfig) error{
				"cells": scenario.DemoCells, "ledger": scenario.Demo, "region": scenario.DemoRegion,
			}[example]
			if run == nil {
				return fmt.Errorf("example is %q: use cells, ledger or region", example)
			}
			config, err := which.realLab()
			if err != nil {
				return err
			}
			defer priority.Raise()() // The demo's clients run in this process.
			return run(cmd.Context(), scenario.DemoConfig{
				Lab:    config,
				Rounds: rounds, Folder: folder, Out: cmd.OutOrStdout(),
			})
		},
	}
	command.Flags().IntVar(&rounds, "rounds", rounds, "how many times a primary's center is lost; the centers alternate")
	command.Flags().StringVar(&folder, "folder", folder, "where result.json and the clients' journals go")
	command.Flags().StringVar(&example, "example", example,
		"cells has a primary in every center; ledger has one primary, and also shows other failures; region loses two centers")
	return command
}
