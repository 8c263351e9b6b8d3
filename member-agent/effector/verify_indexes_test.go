package effector_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
)

// createIndexedTable creates intact InnoDB indexes of many kinds, in none of which a verification may miss a row.
func (r *verifyRig) createIndexedTable(invisible string) {
	r.run(r.db, `CREATE TABLE indexed (id int, part char(2), n int, note varchar(40) CHARSET latin1, since timestamp(3) NULL, day date, amount decimal(9, 2),
		tag varbinary(4), rate float, twice int AS (n * 2), PRIMARY KEY (id, part), KEY (n, id), UNIQUE (note), KEY (since DESC, day), KEY (amount, tag), KEY (rate),
		KEY (note(2)), KEY (twice), KEY hidden (day) `+invisible+")",
		`INSERT IGNORE INTO indexed (id, part, n, note, since, day, amount, tag, rate) VALUES (1, '', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
		(1, 'a', 0, NULL, 0, '0000-00-00', 0, '', 0.1), (2, 'A', 0, 'é ', '2026-10-25 02:30:00.5', '2026-01-01', -1.5, 0xff00, 0.1)`)
}

func TestVerifyFindsARowThatAMariaDBIndexLacks(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "mariadb", nil)
	r.createIndexedTable("IGNORED")
	r.run(r.db, "CREATE TABLE damaged (id int PRIMARY KEY, note varchar(40), KEY by_note (note)) SELECT 1 AS id, 'the marker' AS note")
	r.requireEqual()
	r.whileReplicaIsStopped(func(data string) {
		const pageSize, indexRoot = 16384, 4
		path := filepath.Join(data, "ledger", "damaged.ibd")
		file, err := os.ReadFile(path)
		must(t, err)
		page := file[indexRoot*pageSize:][:pageSize]
		page[bytes.Index(page, []byte("the marker"))] = '#'
		binary.BigEndian.PutUint32(page[pageSize-4:], crc32.Checksum(page[:pageSize-4], crc32.MakeTable(crc32.Castagnoli)))
		must(t, os.WriteFile(path, file, 0))
	})
	r.requireDifferences(r.compare(), map[string]string{"damaged": "by_note"})
}

func TestVerifyFindsARowThatAPostgreSQLIndexLacks(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "postgresql", nil)
	r.run(r.db, "CREATE EXTENSION amcheck SCHEMA pg_catalog", "CREATE TABLE damaged AS SELECT 'the marker' AS note", "CREATE INDEX by_note ON damaged (note)",
		"CREATE INDEX ON damaged USING hash (note)", "CREATE TABLE hot (id int PRIMARY KEY, n int)", "CREATE INDEX ON hot (n)", "INSERT INTO hot VALUES (1, 0)")
	_, stop := r.writers(500, "UPDATE hot SET n = $n")
	r.requireEqual()
	stop()
	r.changeOnReplica(map[string]string{"by_note": "the marker"}, false)
	r.requireDifferences(r.compare(), map[string]string{"damaged": "by_note"})
}
