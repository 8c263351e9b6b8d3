package scenario

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
)

// auditLog returns the current audit log of a center's hub member.
func (f *Fleet) auditLog(ctx context.Context, center string) ([]byte, error) {
	command, err := f.Lab.Command(ctx, center, "cat", "/var/lib/tripod-hub/data/apiserver/audit/audit.log")
	if err != nil {
		return nil, err
	}
	return command.Output()
}

// wantAuditLogsVerified fails the test unless `tripodctl audit verify` accepts the logs of all hub members.
func (f *Fleet) wantAuditLogsVerified(t *testing.T) {
	t.Helper()
	// A head that is published after a log was copied would prove that copy to be truncated.
	heads := filepath.Join(t.TempDir(), "heads.json")
	noError(t, os.WriteFile(heads, []byte(must(t)(f.Tripodctl(t.Context(), "audit", "heads"))), 0o600))
	arguments := []string{"audit", "verify", "--heads", heads}
	for _, c := range f.Lab.Centers() {
		log, err := f.auditLog(t.Context(), c.Name)
		noError(t, err)
		name := filepath.Join(filepath.Dir(heads), c.Name+".log")
		t.Logf("the audit log in %s has %d zero bytes from writes that a power loss has discarded", c.Name, bytes.Count(log, []byte{0}))
		noError(t, os.WriteFile(name, log[:bytes.LastIndexByte(log, '\n')+1], 0o600)) // The member may be writing the last line.
		arguments = append(arguments, name)
	}
	t.Log(must(t)(f.Tripodctl(t.Context(), arguments...)))
}
