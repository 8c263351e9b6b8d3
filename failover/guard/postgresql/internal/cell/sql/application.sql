-- Returns the next value of a sequence whose slot is open in this cell.
CREATE OR REPLACE FUNCTION tripod.next_key(sequence regclass) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    key bigint;
BEGIN
    FOR attempt IN 1..tripod_cell.key_attempts() LOOP
        key := nextval(sequence);
        IF tripod.owns(key) THEN
            RETURN key;
        END IF;
    END LOOP;
    RAISE 'sequence % returns no key that cell (shard) % owns', sequence, tripod.cell()
        USING HINT = 'Its increment must have no factor in common with the number of key slots.';
END $$;

CREATE OR REPLACE FUNCTION tripod.next_uuid() RETURNS uuid LANGUAGE plpgsql AS $$
DECLARE
    key uuid;
BEGIN
    FOR attempt IN 1..tripod_cell.key_attempts() LOOP
        key := gen_random_uuid();
        EXIT WHEN tripod.owns(key);
    END LOOP;
    RETURN key;
END $$;

-- Refuses the transaction at once if no key can be found.
CREATE OR REPLACE FUNCTION tripod_cell.key_attempts() RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    IF NOT tripod_cell.confirmed() OR NOT (SELECT open && int4range(0, {{.Slots}}) FROM tripod_cell.state) THEN
        PERFORM tripod_cell.refuse(0, 'is unavailable, and cell (shard) ' || tripod.cell() || ' has no other open slot for a new key');
    END IF;
    RETURN 50 * {{.Slots}};
END $$;

-- Describes this cell's part of a report. Cells that return the same version have the same slot map, and cover each slot once.
-- Each bit of slots says whether the report covers that slot. The value is empty if the cell has no rows of other slots.
CREATE OR REPLACE FUNCTION tripod.begin_report(OUT version bigint, OUT cells text, OUT slots bytea) LANGUAGE plpgsql STABLE AS $$
DECLARE
    s tripod_cell.state := (SELECT state FROM tripod_cell.state);
    closed integer := (SELECT min(first) FROM tripod_cell.ranges WHERE moving_to IS NOT NULL OR cell = tripod.cell() AND NOT int4range(first, last, '[]') <@ s.open);
BEGIN
    IF current_setting('transaction_isolation') NOT IN ('repeatable read', 'serializable') THEN
        RAISE 'a report needs one snapshot' USING ERRCODE = 'invalid_transaction_state', HINT = 'Run BEGIN ISOLATION LEVEL REPEATABLE READ first.';
    ELSIF closed IS NOT NULL OR NOT tripod_cell.confirmed() THEN
        RAISE 'a report would be incomplete, because not all key slots of cell (shard) % are open', tripod.cell()
            USING ERRCODE = 'TC503', HINT = 'Retry the report.';
    END IF;
    SELECT max(epoch), string_agg(DISTINCT cell, ',' ORDER BY cell) INTO version, cells FROM tripod_cell.ranges;
    slots := '';
    IF tripod_cell.has_foreign_rows() THEN
        SELECT decode(string_agg(lpad(to_hex(byte), 2, '0'), '' ORDER BY position), 'hex') INTO slots
        FROM (SELECT slot / 8, sum((slot <@ s.open)::integer << slot % 8) FROM tripod.slots GROUP BY 1) AS bytes(position, byte);
    END IF;
END $$;

CREATE OR REPLACE FUNCTION tripod_cell.has_foreign_rows() RETURNS boolean LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    RETURN (SELECT document ? 'copied' OR EXISTS (SELECT FROM tripod_cell.checksums WHERE rows <> 0 AND NOT slot <@ open) FROM tripod_cell.state);
