-- These functions hold the open slots as constants. A transaction reads the catalog independently of its snapshot, and the
-- sequence tells it whether its cached definition is out of date. Reading the sequence also locks it until the transaction
-- ends, which is how the guard finds the transactions that may have used an older definition.
CREATE OR REPLACE FUNCTION tripod_cell.unrestricted(slot integer) RETURNS boolean LANGUAGE sql
    RETURN slot <@ {{multirange .Unrestricted}}
        AND coalesce(pg_sequence_last_value('tripod_cell.version'), 0) <= {{.Version}}
        AND pg_visible_in_snapshot({{literal .Transaction}}, pg_current_snapshot());

CREATE OR REPLACE FUNCTION tripod_cell.latest(OUT version bigint, OUT open int4multirange, OUT leaving int4multirange, OUT pins text[])
LANGUAGE sql IMMUTABLE
BEGIN ATOMIC
    SELECT {{.Version}}::bigint, {{multirange .Open}}, {{multirange .Leaving}}, {{array .Scheme.Pinned}};
END;
GRANT EXECUTE ON FUNCTION tripod_cell.unrestricted, tripod_cell.latest TO PUBLIC;
