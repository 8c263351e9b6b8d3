// Package audit has the commands for auditors: audit logs, evidence, reports and compliance.
package audit

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/audittrail"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/internal/exit"
)

// Heads is what an audit log is verified against. `tripodctl audit heads` prints it for verification
// without the hub.
type Heads struct {
	// Key is the public key (PEM, PKIX) of the hub's signatures.
	Key string `json:"key"`
	// Heads are indexed by audittrail.Head.Key.
	Heads map[string]audittrail.Head `json:"heads"`
}

func (h Heads) Public() (ed25519.PublicKey, error) {
	block, _ := pem.Decode([]byte(h.Key))
	if block == nil {
		return nil, errors.New("the audit log's signatures cannot be checked, because the hub's public key is not in PEM format")
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the hub's public key: %w", err)
	}
	public, ok := key.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("the audit log's signatures cannot be checked, because the hub's public key is not an Ed25519 key")
	}
	return public, nil
}

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:     "audit",
		Short:   "Verify the audit logs of hub members",
		Example: "  tripodctl audit verify audit.log",
	}
	c.AddCommand(newAuditVerifyCommand(conn), newHeadsCommand(conn))
	return c
}

func newHeadsCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:   "heads",
		Short: "Print the hub's public key and the latest signed hashes of its audit logs",
		Long: `Print the hub's public key and the latest signed hashes of its audit logs.

The output is JSON. Save it just before you copy the audit log files. You can then verify the
copy without the hub, with "tripodctl audit verify --heads FILE".`,
		Example: "  tripodctl audit heads > heads.json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			heads, err := fetchHeads(cmd.Context(), conn)
			if err != nil {
				return err
			}
			return output.JSON(cmd.OutOrStdout(), heads)
		},
	}
}

func newAuditVerifyCommand(conn *hubconn.Connection) *cobra.Command {
	var format, from string
	c := &cobra.Command{
		Use:   "verify FILE ...",
		Short: "Verify that audit logs were not edited, reordered or truncated",
		Long: `Verify that audit logs were not edited, reordered or truncated.

Pass all files of one or more hub members, in any order: DATADIR/apiserver/audit/*.log.
tripodctl recomputes each record's hash locally, checks the hub's signatures, and compares the
logs with the latest hashes (heads) that the hub has published. Exit code 2 means that a log
failed verification, and the output shows where.

A running or killed member normally has a few seconds of records after its last signature
(column SIGNED). Old files that log rotation has deleted are not reported as missing.`,
		Example: `  tripodctl audit verify /var/lib/tripod/apiserver/audit/*.log
  tripodctl audit verify --heads heads.json audit.log`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			// The heads are read before the files, so the files reach at least as far.
			heads, err := ReadHeads(cmd.Context(), conn, from)
			if err != nil {
				return err
			}
			public, err := heads.Public()
			if err != nil {
				return err
			}
			result, err := audittrail.Verify(Files(args), public, heads.Heads)
			if err != nil {
				return err
			}
			if format == "json" {
				err = output.JSON(cmd.OutOrStdout(), result)
			} else {
				err = PrintResult(cmd.OutOrStdout(), result)
			}
			if err == nil && !result.Good() {
				err = exit.ErrNotReady
			}
			return err
		},
	}
	c.Flags().StringVar(&from, "heads", "", "use this output of 'tripodctl audit heads' instead of contacting the hub")
	output.Flag(c, &format, "table", "json")
	return c
}

func Files(paths []string) []audittrail.File {
	var files []audittrail.File
	for _, path := range paths {
		files = append(files, audittrail.File{Name: path, Open: func() (io.ReadCloser, error) { return os.Open(path) }})
	}
	return files
}

func ReadHeads(ctx context.Context, conn *hubconn.Connection, path string) (Heads, error) {
	if path == "" {
		return fetchHeads(ctx, conn)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return Heads{}, fmt.Errorf("cannot read the published audit log checkpoints: %w", err)
	}
	var heads Heads
	if err := json.Unmarshal(text, &heads); err != nil {
		return Heads{}, fmt.Errorf("cannot read the audit log checkpoints in %s: %w. Create the file with `tripodctl audit heads`", path, err)
	}
	return heads, nil
}

func fetchHeads(ctx context.Context, conn *hubconn.Connection) (Heads, error) {
	api, err := conn.Client()
	if err != nil {
		return Heads{}, err
	}
	var key, published corev1.ConfigMap
	if err := api.Get(ctx, client.ObjectKey{Namespace: evidence.Namespace, Name: evidence.KeyConfigMap}, &key); err != nil {
		return Heads{}, fmt.Errorf("cannot read the hub's public key: %w", err)
	}
	heads := Heads{Key: key.Data[evidence.KeyConfigMapKey], Heads: map[string]audittrail.Head{}}
	err = api.Get(ctx, client.ObjectKey{Namespace: audittrail.Namespace, Name: audittrail.ConfigMap}, &published)
	if apierrors.IsNotFound(err) {
		return heads, nil // a new hub has not published any heads yet
	}
	if err != nil {
		return Heads{}, fmt.Errorf("cannot read the published audit log checkpoints: %w", err)
	}
	for name, text := range published.Data {
		var head audittrail.Head
		if err := json.Unmarshal([]byte(text), &head); err != nil {
			return Heads{}, fmt.Errorf("cannot read the published audit log checkpoint %s: %w", name, err)
		}
		heads.Heads[name] = head
	}
	return heads, nil
}

func PrintResult(w io.Writer, result audittrail.Result) error {
	var rows [][]string
	problems := result.Problems
	for _, t := range result.Trails {
		state := "open"
		if t.Ended {
			state = "ended"
		}
		rows = append(rows, []string{t.Member, t.Trail, fmt.Sprint(len(t.Files)), fmt.Sprintf("%d-%d", t.First, t.Last),
			fmt.Sprintf("%d (%s)", t.Signed, t.SignedAt.Format("2006-01-02 15:04:05Z")), fmt.Sprint(t.Published), state, fmt.Sprint(len(t.Problems))})
		problems = append(problems, t.Problems...)
	}
	if err := output.Table(w, []string{"MEMBER", "TRAIL", "FILES", "RECORDS", "SIGNED", "PUBLISHED", "END", "PROBLEMS"}, rows); err != nil {
		return err
	}
	for _, p := range problems {
		if _, err := fmt.Fprintln(w, p); err != nil {
			return err
		}
	}
	return nil
}
