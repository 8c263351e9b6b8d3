package login

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod"
	"tripod.dev/tripod/internal/manualsite"
)

func NewManualCommand() *cobra.Command {
	var port uint16
	var noBrowser bool
	c := &cobra.Command{
		Use:   "manual",
		Short: "Open this release's manual in a browser, without a hub or a network",
		Long: `Open this release's manual in a browser, without a hub or a network.

The command listens on 127.0.0.1 until you interrupt it. Every hub member also serves the manual,
at https://MEMBER:6443/console/manual/.`,
		Example: `  tripodctl manual
  tripodctl manual --port 8080 --no-browser`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			listener, err := new(net.ListenConfig).Listen(cmd.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
			if err != nil {
				return fmt.Errorf("cannot serve the manual: %w. Choose another --port, or omit the flag to use a free port", err)
			}
			address := "http://" + listener.Addr().String() + "/"
			fmt.Fprintln(cmd.OutOrStdout(), address)
			fmt.Fprintln(cmd.ErrOrStderr(), "The manual is at this address until you press Ctrl-C.")
			if !noBrowser {
				defer openBrowser(cmd.Context(), address)()
			}
			server := &http.Server{Handler: manualsite.Handler(tripod.Manual), ReadHeaderTimeout: 10 * time.Second}
			defer context.AfterFunc(cmd.Context(), func() { _ = server.Close() })()
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		},
	}
	c.Flags().Uint16Var(&port, "port", 0, "port on 127.0.0.1 (default: a free one)")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address")
	return c
}
