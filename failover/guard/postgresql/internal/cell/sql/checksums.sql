-- The number of rows, and the sum of their hashes, for each slot of each table or partition. A comparison sets them, and they then
-- follow every change until the cutover. The source keeps them as the proof of what it may delete.
CREATE TABLE IF NOT EXISTS tripod_cell.checksums (
    relation regclass,
    slot integer,
    rows bigint NOT NULL,
    sum bigint NOT NULL,
    -- The hashed columns, which stay the same when a column is added or renamed.
    columns smallint[] NOT NULL,
    PRIMARY KEY (relation, slot)
);
-- Transactions only append here, so they never wait for each other. The guard adds these rows to the checksums.
CREATE TABLE IF NOT EXISTS tripod_cell.changes (relation oid NOT NULL, slot integer NOT NULL, rows bigint NOT NULL, sum bigint NOT NULL);
ALTER TABLE tripod_cell.changes REPLICA IDENTITY FULL;

-- Sums overflow as they do in Go.
CREATE OR REPLACE FUNCTION tripod_cell.wrap(n numeric) RETURNS bigint LANGUAGE sql IMMUTABLE
    RETURN ((n + 9223372036854775808) % 18446744073709551616 + 18446744073709551616) % 18446744073709551616 - 9223372036854775808;

CREATE OR REPLACE FUNCTION tripod_cell.fold_changes() RETURNS void LANGUAGE sql
BEGIN ATOMIC
    WITH folded AS (DELETE FROM tripod_cell.changes RETURNING *)
    INSERT INTO tripod_cell.checksums AS c
    SELECT relation, slot, sum(rows), tripod_cell.wrap(sum(sum)),
        ARRAY(SELECT attnum FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v' ORDER BY attname)
    FROM folded GROUP BY relation, slot
    ON CONFLICT (relation, slot) DO UPDATE SET rows = c.rows + excluded.rows, sum = tripod_cell.wrap(c.sum::numeric + excluded.sum);
END;

-- A move that is in progress keeps its own version of these functions.
DO $do$
BEGIN
    IF to_regproc('tripod_cell.record_change') IS NULL THEN
        {{template "tracking.sql"}}
    END IF;
END $do$;

CREATE OR REPLACE FUNCTION tripod_cell.record_row() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM tripod_cell.record_change(TG_RELID, TG_OP, OLD, NEW);
    RETURN NULL;
END $$;
