package login

import (
	"context"
	"fmt"
	"html"
	"os"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/loopback"
)

func NewConsoleCommand(conn *hubconn.Connection) *cobra.Command {
	var port int
	var noBrowser bool
	c := &cobra.Command{
		Use:   "console",
		Short: "Open the web console in a browser, using your kubeconfig",
		Long: `Open the web console in a browser, using your kubeconfig.

The command listens on 127.0.0.1 until you interrupt it, and forwards the page's requests to a
reachable hub member with your credentials. The printed URL contains a secret key. Anyone who has
that URL can act as you until the command ends.

From another machine: ssh -L 8443:127.0.0.1:8443 HOST tripodctl console --port 8443`,
		Example: `  tripodctl console
  tripodctl console --port 8443 --no-browser`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := conn.RESTConfig()
			if err != nil {
				return err
			}
			server, err := loopback.Listen(cmd.Context(), config, conn.Members(config), port)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), server.Address())
			fmt.Fprintln(cmd.ErrOrStderr(), "The console is at this address until you press Ctrl-C. Do not share the address, "+
				"because it gives access with your permissions.")
			if !noBrowser {
				defer openBrowser(cmd.Context(), server.Address())()
			}
			return server.Run(cmd.Context())
		},
	}
	c.Flags().IntVar(&port, "port", 0, "port on 127.0.0.1 (default: a free one)")
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address")
	return c
}

// openBrowser passes the address in a file that only this user can read, because every user can read a
// command line. If that fails, the user still has the printed address. The returned function removes the
// file.
func openBrowser(ctx context.Context, address string) (remove func()) {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	} else if os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return func() {}
	}
	file, err := os.CreateTemp("", "tripod-console-*.html")
	if err != nil {
		return func() {}
	}
	_, _ = fmt.Fprintf(file, `<!doctype html><meta http-equiv="refresh" content="0;url=%s">`, html.EscapeString(address))
	_ = file.Close()
	_ = exec.CommandContext(context.WithoutCancel(ctx), opener, file.Name()).Start() // the process may become the browser, which outlives this command
	return func() { _ = os.Remove(file.Name()) }
}
