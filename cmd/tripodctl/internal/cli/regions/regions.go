// Package regions has the commands for the loss, the evacuation and the return of a whole region.
package regions

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// callTimeout limits one call, which may probe many addresses.
const callTimeout = 30 * time.Second

// NewCommand returns `tripodctl region`.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "region",
		Short: "Recover from the loss of a whole region, rehearse it, and bring the region back",
		Example: `  tripodctl region check
  tripodctl region declare-lost north --key alice.key
  tripodctl region confirm-lost north --key bob.key
  tripodctl region return north`,
	}
	c.AddCommand(newCheckCommand(conn), newStatusCommand(conn), newDeclareCommand(conn), newConfirmCommand(conn),
		runs.NewEvacuateCommand(conn), runs.NewReturnCommand(conn), newSavedObjectsCommand(conn))
	return c
}

// session is a connection to the Regions API, with the operator's key if there is one.
type session struct {
	hubv1.RegionsClient
	keyFile string
	key     ed25519.PrivateKey
}

func (s *session) keyFlag(c *cobra.Command) {
	c.Flags().StringVar(&s.keyFile, "key", "", "your registered operator key, which replaces the kubeconfig's credentials")
}

// open returns a command's RunE, which connects the session first.
func (s *session) open(conn *hubconn.Connection, run func(cmd *cobra.Command, region string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if s.keyFile != "" {
			if s.key, err = hubconn.ReadOperatorKey(s.keyFile); err != nil {
				return err
			}
		}
		var done func()
		if s.RegionsClient, done, err = conn.Regions(s.key); err != nil {
			return err
		}
		defer done()
		err = run(cmd, cmp.Or(args...))
		if status.Code(err) == codes.Unimplemented {
			return errors.New("this hub member is older than tripodctl, and cannot do that. Follow docs/hub-runbook.md")
		}
		if _, fromHub := status.FromError(err); err != nil && fromHub {
			return hubconn.PlainError(err)
		}
		return err
	}
}

func (s *session) status(ctx context.Context, region string, options ...grpc.CallOption) (*hubv1.RegionStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return s.GetRegionStatus(ctx, &hubv1.GetRegionStatusRequest{Region: region}, options...)
}

func newSavedObjectsCommand(conn *hubconn.Connection) *cobra.Command {
	var s session
	return &cobra.Command{
		Use:   "saved-objects",
		Short: "Print the objects that a region's hub members wrote while the hub continued without them",
		Long: `Print the objects that a region's hub members wrote while the hub continued without them.

A member saves these objects when it rejoins the recovered hub. Select that member with --hub.
The output is YAML, and includes Secrets.`,
		Example: "  tripodctl region saved-objects --hub 192.0.2.1",
		Args:    cobra.NoArgs,
		RunE: s.open(conn, func(cmd *cobra.Command, _ string) error {
			stream, err := s.ListSavedObjects(cmd.Context(), &hubv1.ListSavedObjectsRequest{})
			for err == nil {
				var object *hubv1.SavedObject
				if object, err = stream.Recv(); err == nil {
					text, _ := yaml.JSONToYAML(object.GetJson()) // the hub has validated it
					_, err = fmt.Fprintf(cmd.OutOrStdout(), "---\n# %s\n%s", strings.TrimSpace(output.OneLine(object.GetKey()+" "+object.GetError())), text)
				}
			}
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}),
	}
}
