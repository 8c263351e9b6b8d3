package cells

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/test/manual"
)

func runAssess(t *testing.T, arguments ...string) (string, error) {
	var out strings.Builder
	c := newAssessCommand()
	c.SetArgs(arguments)
	c.SetOut(&out)
	c.SilenceUsage, c.SilenceErrors = true, true
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestTheManualsAssessment(t *testing.T) {
	server := celltest.Start(t)
	server.Exec(`CREATE TABLE currencies (code text PRIMARY KEY); CREATE TABLE flyway_schema_history (rank int PRIMARY KEY);
		CREATE TABLE accounts (id varchar(34) PRIMARY KEY, currency text REFERENCES currencies);
		CREATE TABLE "Card
		payments" (id serial PRIMARY KEY, account_id varchar(34), reference text UNIQUE)`)
	commands := manual.Commands(t, "cell-schemas", "Assess a database")[0]
	t.Chdir(t.TempDir())
	report, err := runAssess(t, server.DSN(), "--key", "Accounts.ID")
	for _, pattern := range []string{`keyType: Hashed`, `key: account_id`, `referenceTables:\s+- name: currencies`, `initialRows: Copied\s+name: flyway_schema_history`,
		`(?s)KeyNull:.*UniqueIndex:.*ReplicaIdentity:`} {
		if !errors.Is(err, exit.ErrNotReady) || !regexp.MustCompile(pattern).MatchString(report) {
			t.Errorf("got %v, want obstacles and %s in:\n%s", err, pattern, report)
		}
	}
	for line := range strings.Lines(commands) {
		command, file, _ := strings.Cut(strings.TrimSpace(strings.ReplaceAll(line, `"$DATABASE_URL"`, server.DSN())), " > ")
		var out []byte
		if arguments := strings.Fields(command); arguments[0] == "psql" {
			out, err = exec.Command(celltest.Binary("psql"), arguments[1:]...).CombinedOutput()
		} else if report, err = runAssess(t, arguments[3:]...); file != "" {
			// An editor on Windows adds a byte order mark and carriage returns.
			if strings.HasSuffix(file, ".yaml") {
				report = "\uFEFF" + strings.ReplaceAll(report, "\n", "\r\n")
			}
			err = errors.Join(err, os.WriteFile(file, []byte(report), 0o600))
		}
		if err != nil {
			t.Fatalf("%s: %v\n%s%s", line, err, report, out)
		}
	}
	if _, err := runAssess(t, server.DSN(), "--key", "accounts.typo"); err == nil || !strings.Contains(err.Error(), "accounts.typo") {
		t.Errorf("got %v for a missing column", err)
	}
}
