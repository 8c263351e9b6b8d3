package main

import (
	"context"
	"flag"
	"fmt"
	"io"

	"tripod.dev/tripod/hub"
)

// erase is `tripod-hub erase`.
func erase(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("tripod-hub erase", flag.ContinueOnError)
	path := flags.String("config", "", "this hub member's configuration file (required)")
	confirmed := flags.Bool("yes", false, "delete the files; without this flag they are only listed")
	flags.Usage = func() {
		fmt.Fprint(flags.Output(),
			"tripod-hub erase deletes the data and keys of this hub member, which must be stopped.\nRun it after `tripodctl remove hub`.\n\nFlags:\n")
		flags.PrintDefaults()
	}
	config, err := parseAndLoad(flags, args, path, nil)
	if err != nil {
		return err
	}
	return hub.Erase(ctx, config, *confirmed, out)
}
