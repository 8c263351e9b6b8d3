package hubadmin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/backup"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// backupTimeout limits a backup, which may send gigabytes over a slow link.
const backupTimeout = 30 * time.Minute

func newBackupCommand(conn *hubconn.Connection) *cobra.Command {
	var local bool
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the hub's state to a file, and verify the backup",
		Long: `Back up the hub's state to a file, and verify the backup.

The backup is taken from any running hub member. Its objects are encrypted with the current keys,
which are in the directory pki of every member. Keep an encrypted copy of that directory with the
backup. Without it, the backup cannot be read and agents do not trust the restored hub.

This command requires an administrator, or the verb "backup" on the resource "members" in the
API group tripod.dev.`,
		Example: "  tripodctl hub backup hub.backup",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			facts, err := takeBackup(cmd.Context(), conn, args[0], local)
			if err != nil {
				return err
			}
			return printBackup(cmd.OutOrStdout(), args[0], facts, "table")
		},
	}
	c.Flags().BoolVar(&local, "local", false, "back up the responding member's local state, even if the hub has no leader")
	c.AddCommand(newBackupVerifyCommand())
	return c
}

func newBackupVerifyCommand() *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "verify FILE",
		Short:   "Verify a backup file's checksum and pages, and show which hub it is from",
		Example: "  tripodctl hub backup verify hub.backup",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			facts, err := backup.Verify(args[0])
			if err != nil {
				return err
			}
			return printBackup(cmd.OutOrStdout(), args[0], facts, format)
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

// takeBackup leaves no file behind when it fails.
func takeBackup(ctx context.Context, conn *hubconn.Connection, path string, local bool) (facts backup.Facts, err error) {
	if _, err := os.Stat(path); err == nil {
		return facts, fmt.Errorf("file %s already exists: choose a new file name", path)
	}
	admin, done, err := conn.Admin()
	if err != nil {
		return facts, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	stream, err := admin.Backup(ctx, &hubv1.BackupRequest{Local: local})
	if err != nil {
		return facts, fmt.Errorf("cannot start a backup of the hub: %w", hubconn.PlainError(err))
	}
	part := path + ".part"
	defer func() {
		if err != nil {
			_ = os.Remove(part)
		}
	}()
	origin, err := receive(part, stream.Recv)
	if err != nil {
		return facts, err
	}
	if err := backup.Seal(part,
		backup.Origin{Member: origin.GetMember(), Version: origin.GetVersion(), Made: time.Now().UTC().Truncate(time.Second)}); err != nil {
		return facts, err
	}
	if facts, err = backup.Verify(part); err != nil {
		return facts, err
	}
	if err := os.Rename(part, path); err != nil {
		return facts, fmt.Errorf("cannot move the backup to its final path: %w", err)
	}
	return facts, nil
}

// receive writes the stream to a file, and compares it with the hub's SHA-256.
func receive(path string, next func() (*hubv1.BackupPart, error)) (origin *hubv1.BackupOrigin, err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot write the backup: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	hash := sha256.New()
	for {
		part, err := next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = errors.New("the hub closed the stream before the backup was complete. Run the command again")
			}
			return nil, fmt.Errorf("cannot receive the backup: %w", hubconn.PlainError(err))
		}
		if part.GetOrigin() != nil {
			origin = part.GetOrigin()
		}
		if want := part.GetSha256(); want != nil {
			if got := hash.Sum(nil); string(got) != string(want) {
				return nil, fmt.Errorf("the backup was corrupted in transit. Run the command again. Its SHA-256 is %x instead of %x", got, want)
			}
			return origin, nil
		}
		if _, err := io.MultiWriter(f, hash).Write(part.GetData()); err != nil {
			return nil, fmt.Errorf("cannot write the backup: %w", err)
		}
	}
}

func printBackup(out io.Writer, path string, facts backup.Facts, format string) error {
	if format == "json" {
		return output.JSON(out, facts)
	}
	made := "unknown"
	if !facts.Origin.Made.IsZero() {
		made = facts.Origin.Made.Format(time.RFC3339)
	}
	return output.Table(out, []string{"BACKUP", "HUB", "INCARNATION", "REVISION", "SIZE", "MEMBER", "VERSION", "MADE", "KEYS", "SHA256"}, [][]string{{
		path, facts.Hub, fmt.Sprint(facts.Incarnation), fmt.Sprint(facts.Revision), humanize.IBytes(uint64(facts.Bytes)),
		facts.Origin.Member, facts.Origin.Version, made, strings.Join(facts.Keys, ","), facts.SHA256[:16],
	}})
}
