package scenario

import (
	"os"
	"path/filepath"
	"testing"
)

func TestJournalsAreKeptAsLongAsTheirLedger(t *testing.T) {
	journals := filepath.Join(t.TempDir(), "journals")
	earlier := filepath.Join(journals, "demo1-c00.jsonl")
	noError(t, claimJournals(journals, "first"))
	noError(t, os.WriteFile(earlier, []byte("{}\n"), 0o600))
	noError(t, claimJournals(journals, "first"))
	if _, err := os.Stat(earlier); err != nil {
		t.Errorf("a second run on the same ledger has lost the first one's journal: %v", err)
	}
	noError(t, claimJournals(journals, "second"))
	if _, err := os.Stat(earlier); err == nil {
		t.Error("the journal of another ledger would be audited")
	}
}
