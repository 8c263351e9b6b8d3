package mysql

import (
	"encoding/json"
	"testing"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/test/released"
)

// The sample is the column tripod_import.imports.state with every field set. TestReleasedMySQLVolumes reads the table itself.
func TestReleasedRecord(t *testing.T) {
	const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	want := record{Name: "tripod_import_5f3c9a1e", Phase: workflow.CuttingOver,
		Source:            Address{User: "importer", Host: "db.example.test", Port: 3306, Database: "ledger", SSLMode: "VERIFY_CA", SSLCA: "ca.crt"},
		Snapshot:          position{ServerUUID: server, File: "binlog.000007", Offset: 1043, GTIDs: server + ":1-42"},
		OriginalCollation: "utf8mb4_bin", LockedAccounts: []string{"`app`@`%`"}, VerifiedServers: server, DifferentTable: "transfer", Pause: time.Second}
	released.Sample(t, "tripodctl-import-mysql.json", func(t *testing.T) []byte {
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}, func(t *testing.T, content []byte) {
		var got record
		if err := json.Unmarshal(content, &got); err != nil {
			t.Fatal(err)
		}
		released.Equal(t, got, want)
	})
}
