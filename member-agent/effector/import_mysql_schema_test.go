package effector_test

import "testing"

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
