package effector_test

import (
	"os"
	"path/filepath"
	"testing"

	"tripod.dev/tripod/internal/dbtls"
)

func TestMySQLImportVerifiesItsSourceOnRequest(t *testing.T) {
	r := newMySQLImportRig(t)
	source, err := r.container.root.Row(t.Context(), "SELECT @@datadir AS directory")
	must(t, err)
	generated, err := os.ReadFile(filepath.Join(source["directory"], "ca.pem"))
	must(t, err)
	r.from.SSLMode, r.from.SSLCA = "VERIFY_CA", filepath.Join(r.target.dir, "source-ca.crt")
	must(t, os.WriteFile(r.from.SSLCA, []byte(dbtls.Encode(newDatasetCA(t).Certificate)), 0o644))
	r.fails(r.start(), "2026", "SSL")
	must(t, os.WriteFile(r.from.SSLCA, generated, 0o644))
	r.from.SSLMode = "VERIFY_IDENTITY" // MySQL's generated certificate includes no host
	r.fails(r.start(), "2026", "SSL")
	r.from.SSLMode = "VERIFY_CA"
	must(t, r.start())
	r.target.awaitValue("north-1", "(SELECT ssl_ca_file FROM performance_schema.replication_connection_configuration)", r.from.SSLCA)
}
