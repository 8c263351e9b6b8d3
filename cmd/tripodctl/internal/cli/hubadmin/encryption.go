package hubadmin

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// rotateTimeout limits a key rotation, which rewrites every object.
const rotateTimeout = time.Hour

func newEncryptionCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:     "encryption",
		Short:   "Manage the key that encrypts the hub's data at rest",
		Example: "  tripodctl hub encryption rotate",
	}
	c.AddCommand(&cobra.Command{
		Use:   "rotate",
		Short: "Create a new encryption key, re-encrypt all objects, and delete the old key",
		Long: `Create a new encryption key, re-encrypt all objects, and delete the old key.

All hub members must be running. If a rotation is interrupted, run the command again to resume it.
If the hub stores its objects unencrypted, this command turns encryption on.

Existing backups still need the old key. Keep each backup with the copy of the directory pki
from the time of that backup.`,
		Example: "  tripodctl hub encryption rotate",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdminFor(cmd, conn, rotateTimeout, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.RotateEncryption(ctx, &hubv1.RotateEncryptionRequest{})
				return printChange(cmd, "rotate the encryption key", answer, err)
			})
		},
	})
	return c
}
