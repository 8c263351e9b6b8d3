package postgresql

import (
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
)

func TestTheSourcesTimeZoneAndDateStyleAreKeptOrRefused(t *testing.T) {
	r := thoroughRig(t)
	r.admin(r.source, "ALTER SYSTEM SET TimeZone = 'Asia/Shanghai'")
	r.admin(r.source, "ALTER SYSTEM SET DateStyle = 'ISO, DMY'")
	r.source.Stop()
	r.source.Run(celltest.GuardConfig)
	r.source.Exec("CREATE TABLE booking (id int PRIMARY KEY, at timestamptz, amount int, tax int GENERATED ALWAYS AS (amount / 10) STORED)",
		"INSERT INTO booking VALUES (1, '2026-01-01 03:00', 100)", "CREATE MATERIALIZED VIEW closing AS SELECT at::date AS day, sum(tax) FROM booking GROUP BY 1")

	r.admin(r.source, "ALTER ROLE importer SET timezone = 'UTC'")
	r.fails(r.start(), "TimeZone", "importer")
	r.admin(r.source, "ALTER ROLE importer RESET timezone")
	r.must(r.start())
	r.must(r.cutover())
	r.equal("the view, a timestamp and a date", r.query(r.target.DSN(),
		"SELECT concat_ws(' ', closing, extract(epoch FROM '1970-01-01 09:00'::timestamptz)::int, '01/02/2026'::date) FROM closing"), "(2026-01-01,10) 3600 2026-02-01")
}
