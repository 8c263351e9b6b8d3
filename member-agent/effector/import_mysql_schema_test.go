package effector_test

import (
	"errors"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
)

// The source's DDL bypasses the binlog, so only the comparison can find it.
func TestMySQLImportComparesDefaultsAndConstraints(t *testing.T) {
	r := newMySQLImportRig(t)
	r.onSource("CREATE TABLE ledger.account (id int unsigned AUTO_INCREMENT PRIMARY KEY)",
		`CREATE TABLE ledger.entry (owner int unsigned, payee int unsigned, amount decimal(9,2) DEFAULT 1.5, quantity int, state enum('a','é') DEFAULT 'é',
			rate float DEFAULT 0.1, flags bit(3) DEFAULT 5, tag varbinary(4) DEFAULT 0xff00, note varchar(9) CHARSET latin1 DEFAULT 'é''',
			since timestamp DEFAULT '2026-01-01', changed timestamp(3) DEFAULT now(3) ON UPDATE now(3), uid char(36) DEFAULT (concat('x', 'y')),
			CONSTRAINT owner FOREIGN KEY (owner) REFERENCES account (id) ON DELETE CASCADE ON UPDATE RESTRICT,
			CONSTRAINT payee FOREIGN KEY (payee) REFERENCES account (id), CONSTRAINT positive CHECK (amount > 0))`)
	must(t, r.start())
	r.inSourceSession("SET sql_log_bin = 0", "ALTER TABLE ledger.entry DROP FOREIGN KEY owner, DROP FOREIGN KEY payee",
		`ALTER TABLE ledger.entry ALTER amount SET DEFAULT 2, MODIFY quantity int unsigned, MODIFY state enum('a','é','b') DEFAULT 'é',
			ADD CONSTRAINT owner FOREIGN KEY (owner) REFERENCES account (id), ALTER CHECK positive NOT ENFORCED`)()
	r.refuses(r.cutover(), "entry.amount", "entry.quantity", "entry.state", "entry.owner", "entry.payee", "entry.positive")
	r.requireWritable("source")
}

func TestMySQLImportComparesExpressionsAndBodies(t *testing.T) {
	r := newMySQLImportRig(t)
	r.onTarget("CREATE USER root", "GRANT ALL ON *.* TO root") // root is the definer
	objects := func(suffix, value string) []string {
		return strings.Split(strings.NewReplacer("$", suffix, "?", value).Replace(`DROP TABLE IF EXISTS t$;;
			CREATE TABLE t$ (n int, note varchar(9) DEFAULT (concat('é?', '')), twice int AS (n * ?), INDEX i ((n + ?)), CONSTRAINT c$ CHECK (note <> 'é?'));;
			CREATE OR REPLACE VIEW v$ AS SELECT n + ? AS n, 'é' AS label FROM t$ WHERE note = 'x';;
			CREATE TRIGGER g$ BEFORE INSERT ON t$ FOR EACH ROW BEGIN /* a comment */ SET NEW.n = ?; END;;
			DROP EVENT IF EXISTS e$;;CREATE EVENT e$ ON SCHEDULE EVERY 1 DAY DISABLE DO DO ?`), ";;")
	}
	r.inSourceSession(slices.Concat([]string{"USE ledger"}, objects("_same", "2"), objects("_changed", "2"))...)()
	must(t, r.start())
	r.inSourceSession(slices.Concat([]string{"USE ledger", "SET sql_log_bin = 0"}, objects("_changed", "3"))...)()
	r.refuses(r.cutover(), "t_changed.note", "t_changed.twice", "t_changed.i", "c_changed", "v_changed", "g_changed", "e_changed")
	r.requireWritable("source")
	must(t, r.cutoverWith(workflow.CutoverOptions{SkipVerify: true}))
	r.requireWritable("target")
}

// A replica that lacks the source's ALTER SCHEMA would accept writes after a promotion.
func TestMySQLImportWaitsForTheReplicasOfTheSource(t *testing.T) {
	r := newMySQLImportRig(t)
	must(t, r.start())
	host, port, _ := net.SplitHostPort(r.source.centers["north-1"].address)
	r.onSource("CREATE USER stalled", "GRANT REPLICATION SLAVE ON *.* TO stalled", "SET GLOBAL net_write_timeout = 600",
		"CREATE DATABASE other", "FLUSH BINARY LOGS", "CREATE TABLE other.filler SELECT repeat('x', 20000000) AS text")
	binlogs, err := r.container.root.Rows(t.Context(), "SHOW BINARY LOGS")
	must(t, err)
	replica := exec.CommandContext(t.Context(), filepath.Join(*mysqlPrograms, "bin", "mysqlbinlog"), "--no-defaults", "--read-from-remote-server", "--stop-never",
		"--host", host, "--port", port, "--user", "stalled", binlogs[len(binlogs)-1]["Log_name"])
	output, err := replica.StdoutPipe()
	must(t, errors.Join(err, replica.Start()))
	t.Cleanup(func() { _ = replica.Wait() })
	r.onSource("INSERT INTO other.filler SELECT * FROM other.filler")
	r.fails(r.cutoverWith(workflow.CutoverOptions{MaxPause: 5 * time.Second}), "stalled@")
	r.requireWritable("source")
	go func() { _, _ = io.Copy(io.Discard, output) }()
	r.finish()
}
