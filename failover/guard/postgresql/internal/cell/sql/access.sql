-- The result can change only with a restore. PL/pgSQL keeps the result of the IMMUTABLE call in its plan, so a session makes that call once.
CREATE OR REPLACE FUNCTION tripod_cell.confirmed() RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN NOT tripod_cell.was_restored('{{.Identity}}', '{{.Monitor}}', {{.Epoch}});
END $$;

-- These functions hold the open slots as constants. A transaction reads the catalog independently of its snapshot, and the
-- sequence tells it whether its cached definition is out of date. Reading the sequence also locks it until the transaction
-- ends, which is how the guard finds the transactions that may have used an older definition.
CREATE OR REPLACE FUNCTION tripod_cell.is_unrestricted(number bigint) RETURNS boolean LANGUAGE sql
    RETURN tripod_cell.confirmed() AND number % {{.Scheme.Slots}} <@ {{remainders .Unrestricted}}
        AND coalesce(pg_sequence_last_value('tripod_cell.version'), 0) <= {{.Version}}
        AND pg_visible_in_snapshot({{literal .Transaction}}, pg_current_snapshot());

CREATE OR REPLACE FUNCTION tripod_cell.latest(OUT version bigint, OUT open int4multirange, OUT leaving int4multirange, OUT pins text[])
LANGUAGE sql IMMUTABLE
BEGIN ATOMIC
    SELECT {{.Version}}::bigint, {{multirange .Open}}, {{multirange .Leaving}}, {{array .Scheme.Pinned}};
END;
GRANT EXECUTE ON FUNCTION tripod_cell.confirmed, tripod_cell.is_unrestricted, tripod_cell.latest TO PUBLIC;

-- A session caches a domain's constraint with the functions inlined. Only replacing the constraint invalidates that cache.
{{range .Keys}}
ALTER DOMAIN tripod_cell.{{.Type}}_key DROP CONSTRAINT IF EXISTS owned;
ALTER DOMAIN tripod_cell.{{.Type}}_key ADD CONSTRAINT owned
    CHECK (tripod_cell.is_unrestricted({{.Number}}) OR tripod_cell.check_key(VALUE) IS NOT NULL) NOT VALID;
{{end}}

-- The first argument comes from tripod.begin_report. PostgreSQL inlines the function, and drops the filter if that argument is empty.
{{range .ReportKeys}}
CREATE OR REPLACE FUNCTION tripod.covers(slots bytea, key {{.Type}}) RETURNS boolean LANGUAGE sql STABLE PARALLEL SAFE
    RETURN slots = '' OR get_bit(slots, {{.PinnedSlot}}) = 1;
GRANT EXECUTE ON FUNCTION tripod.covers(bytea, {{.Type}}) TO PUBLIC;
{{end}}
