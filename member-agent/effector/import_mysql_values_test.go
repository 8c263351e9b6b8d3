package effector_test

import (
	"strings"
	"testing"
)

// refuses requires an error that lists exactly one problem for each name.
func (r *mysqlImportRig) refuses(err error, names ...string) {
	r.t.Helper()
	if r.fails(err, names...); strings.Count(err.Error(), "\n") != len(names) {
		r.t.Fatalf("want only the problems %q, got %v", names, err)
	}
}

func TestMySQLImportKeepsEveryValueOrRefuses(t *testing.T) {
	r := newMySQLImportRig(t)
	r.onTarget("CREATE USER root", "GRANT ALL ON *.* TO root") // root is the definer
	r.onSource("SET GLOBAL time_zone = '+08:00'", "CREATE DATABASE audit", "CREATE TABLE audit.log (id int)", "CREATE PROCEDURE audit.note() DO 1")
	r.inSourceSession("USE ledger",
		`CREATE TABLE booking (id int PRIMARY KEY, at timestamp NOT NULL, doc json, harmless json, day date AS (DATE(at)) STORED,
			century varchar(9) AS (concat('é''', year(at) DIV 100)) STORED, rounded decimal(9, 1) AS (minute(at) / 7) STORED, twice int AS (id * 2) STORED,
			hour int AS (hour(at)), INDEX by_hour (hour), INDEX by_month ((month(at))), INDEX by_id ((id + 1)))`,
		`INSERT INTO booking (id, at, doc, harmless) VALUES (1, '2026-01-01 03:05', JSON_OBJECT('amount', 1234567890123456.78), JSON_ARRAY(1.50, 0.1, 1e100)),
			(2, '2026-01-01 13:00', NULL, 'null')`,
		"CREATE TABLE payment (id int PRIMARY KEY)",
		"CREATE TRIGGER audited AFTER INSERT ON payment FOR EACH ROW INSERT INTO audit.log SELECT b.id FROM ledger.booking b WHERE b.id = NEW.id",
		"CREATE PROCEDURE report() BEGIN SELECT 'it''s from a.b' FROM INFORMATION_SCHEMA.tables; CALL audit.note(); END",
		"CREATE FUNCTION one() RETURNS int RETURN 1", "CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM ledger.payment",
		"CREATE VIEW recent AS SELECT b.id FROM booking b JOIN payment USING (id)")()
	r.refuses(r.start(), "`day`", "`century`", "`rounded`", "`doc`", "`by_hour`", "`by_month`", "`audit`.`log`", "`audit`.`note`", "default_time_zone")

	t.Log("if the servers run in UTC, only the values decide")
	r.onTarget("CREATE DATABASE audit", "CREATE TABLE audit.log (id int)")
	r.onSource("SET GLOBAL time_zone = '+00:00'", "ALTER TABLE ledger.booking DROP INDEX by_hour, DROP INDEX by_month", "DROP PROCEDURE ledger.report")
	// An UPDATE computes the generated columns again, in its session's time zone.
	r.inSourceSession("SET time_zone = '+08:00'", "UPDATE ledger.booking SET doc = JSON_OBJECT('amount', '1234567890123456.78') WHERE id = 1")()
	r.refuses(r.start(), "`day`")
	r.onSource("ALTER TABLE ledger.booking MODIFY day date")

	t.Log("the comparison finds a value that is written between the checks and the copy")
	for _, statement := range []string{
		"INSERT INTO ledger.booking (id, at, doc) VALUES (3, '2026-01-01 03:00', JSON_OBJECT('amount', 1234567890123456.78))",
		"INSERT INTO ledger.booking (id, at) VALUES (3, '2000-01-01 03:00')",
	} {
		r.onOutput["Copying the schema"] = func() { r.inSourceSession("SET time_zone = '+08:00'", statement)() }
		r.fails(r.start(), "`booking`")
		must(t, r.abort())
		r.onSource("DELETE FROM ledger.booking WHERE id = 3")
	}

	t.Log("replication keeps such values")
	must(t, r.start())
	r.inSourceSession("INSERT INTO ledger.booking (id, at, doc) VALUES (3, '2000-01-01 03:00', JSON_OBJECT('amount', 1234567890123456.78))")()
	r.onTarget("SET GLOBAL time_zone = '+01:00'", "RENAME TABLE audit.log TO audit.renamed")
	r.refuses(r.cutover(), "`audit`.`log`", "default_time_zone")
	r.onTarget("SET GLOBAL time_zone = '+00:00'", "RENAME TABLE audit.renamed TO audit.log")
	must(t, r.cutover())
	r.target.awaitValue("north-1", "SELECT group_concat(concat_ws('|', at, day, century, doc->'$.amount') ORDER BY id) FROM ledger.booking",
		`2025-12-31 19:05:00|2026-01-01|é'20|"1234567890123456.78",2026-01-01 05:00:00|2026-01-01|é'20,2000-01-01 03:00:00|é'20|1234567890123456.78`)
	r.onTarget("INSERT INTO ledger.payment VALUES (2)")
}
