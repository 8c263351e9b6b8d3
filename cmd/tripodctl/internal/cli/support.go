package cli

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/bundle"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/internal/exit"
)

// This file has the command that collects a support bundle.

func newSupportCommand(conn *hubconn.Connection, version string) *cobra.Command {
	var file string
	options := bundle.Options{Version: version}
	c := &cobra.Command{
		Use:   "support-bundle",
		Short: "Collect versions, objects, runs and logs into one archive, without secrets",
		Long: `Collect versions, objects, runs and logs into one archive, without secrets.

The archive has Tripod's own objects, Events, the evidence of runs, and the logs of hub
members, agents and guards. It has no Secret, no template and no log line of a database.
Passwords, tokens, keys, HTTP headers, commands and the paths of URLs are redacted. Names
of users, hosts and objects remain, so read the archive before you send it.

The command continues past a center that is down. missing.txt lists what it could not read,
and the exit code is then 2.`,
		Example: "  tripodctl support-bundle --since 2h -f support.tar.gz",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := conn.RESTConfig()
			if err != nil {
				return err
			}
			options.Config, options.Members, options.Progress = config, conn.Members(config), cmd.ErrOrStderr()
			out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return fmt.Errorf("cannot create the bundle: %w. Choose another name with --file", err)
			}
			missing, err := bundle.Write(cmd.Context(), out, options)
			if err := errors.Join(err, out.Close()); err != nil {
				return errors.Join(fmt.Errorf("cannot write %s: %w", file, err), os.Remove(file))
			}
			fmt.Fprintln(cmd.OutOrStdout(), file)
			if missing > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "%d parts of the support bundle could not be read: missing.txt in the archive says why\n", missing)
				return exit.ErrNotReady
			}
			return nil
		},
	}
	c.Flags().StringVarP(&file, "file", "f", "", "the archive to create (default tripod-support-TIME.tar.gz)")
	c.Flags().DurationVar(&options.Since, "since", 24*time.Hour, "how far back to collect pod logs")
	c.Flags().DurationVar(&options.Timeout, "request-timeout", 15*time.Second, "how long one request may take")
	c.PreRun = func(*cobra.Command, []string) {
		if file == "" {
			file = "tripod-support-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
		}
	}
	return c
}
