CREATE OR REPLACE FUNCTION tripod_cell.shared_sequences(layout jsonb) RETURNS SETOF regclass LANGUAGE sql STABLE AS $$
    WITH {{relationsSQL}} SELECT name FROM shared_sequences
$$;

CREATE OR REPLACE FUNCTION tripod_cell.managed_sequences() RETURNS SETOF regclass LANGUAGE sql STABLE AS $$
    SELECT tripod_cell.shared_sequences(document) FROM tripod_cell.state WHERE document ? 'lanes' AND document ? 'lane'
$$;

-- Only a query shows the value that RESTART has set, and the superuser must not query a name that the application could give to a
-- view. This function therefore uses that value up.
CREATE OR REPLACE FUNCTION tripod_cell.last_value(sequence regclass) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    IF pg_sequence_last_value(sequence) IS NULL THEN
        PERFORM nextval(sequence);
    END IF;
    RETURN pg_sequence_last_value(sequence);
END $$;

-- A sequence that had the increment I returns I * (lane - 1) plus multiples of I * lanes. An application that takes a block of I values
-- for each call therefore also gets blocks that no other cell has.
CREATE OR REPLACE FUNCTION tripod_cell.is_in_lane(sequence regclass) RETURNS boolean LANGUAGE sql AS $$
    SELECT seqincrement % lanes = 0 AND (tripod_cell.last_value(sequence)::numeric - seqincrement / lanes * (lane - 1)) % seqincrement = 0
    FROM pg_sequence, tripod_cell.state, jsonb_to_record(document) AS layout(lanes integer, lane integer) WHERE seqrelid = sequence
$$;

-- Makes a sequence return only values of this cell's lane above a floor, which may be null. The result is false if it has no such values.
CREATE OR REPLACE FUNCTION tripod_cell.advance_sequence(sequence regclass, floor bigint) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    s record;
    next numeric;
BEGIN
    SELECT *, seqincrement::numeric * CASE seqincrement % lanes WHEN 0 THEN 1 ELSE lanes END AS increment INTO s
    FROM pg_sequence, tripod_cell.state, jsonb_to_record(document) AS layout(lanes integer, lane integer) WHERE seqrelid = sequence;
    next := tripod_cell.last_value(sequence)::numeric + s.seqincrement;
    IF s.seqcycle OR s.increment < 0 OR greatest(next, floor) + 3 * s.increment > s.seqmax THEN
        RETURN false;
    END IF;
    -- Unlike setval, nextval cannot undo a concurrent call. Unlike ALTER SEQUENCE, it blocks nobody.
    IF tripod_cell.is_in_lane(sequence) AND coalesce(floor - next, 0) < 20000 * s.increment THEN
        WHILE next <= floor LOOP
            next := nextval(sequence) + s.increment;
        END LOOP;
        RETURN true;
    END IF;
    -- The other cells keep returning values outside their lanes for a moment.
    IF s.increment <> s.seqincrement THEN
        floor := floor + least(1000000, div(s.seqmax::numeric - floor, 100));
    END IF;
    -- This statement only locks the sequence. The event trigger's statement has done so already, and the guard fires no event trigger.
    IF current_setting('session_replication_role') = 'replica' THEN
        EXECUTE format('ALTER SEQUENCE %s NO CYCLE', sequence);
    END IF;
    next := greatest(tripod_cell.last_value(sequence)::numeric + s.seqincrement, floor + div(s.increment, s.lanes));
    next := next + ((div(s.increment, s.lanes) * (s.lane - 1) - next) % s.increment + s.increment) % s.increment;
    EXECUTE format('ALTER SEQUENCE %s INCREMENT %s START %s RESTART %3$s', sequence, s.increment, next);
    RETURN true;
END $$;

-- setval could put a sequence into another cell's lane, and fires no trigger. It needs the permission UPDATE, whereas nextval also
-- accepts USAGE. A GRANT calls this function again, so the grants come last.
CREATE OR REPLACE FUNCTION tripod_cell.forbid_setval(sequences regclass[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT format(command, oid::regclass, string_agg(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, ', '))
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('s', relowner))),
            (VALUES (1, 'REVOKE UPDATE ON SEQUENCE %s FROM %s CASCADE'), (2, 'GRANT USAGE ON SEQUENCE %s TO %s')) AS commands(position, command)
        WHERE oid = ANY (sequences) AND privilege_type = 'UPDATE' AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'USAGE')
            AND (position = 1 OR NOT coalesce(relacl, acldefault('s', relowner)) @> makeaclitem(grantee, relowner, 'USAGE', false))
        GROUP BY position, command, oid ORDER BY position
    LOOP
        EXECUTE statement;
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION tripod_cell.sequence_values() RETURNS jsonb LANGUAGE sql AS $$
    SELECT coalesce(jsonb_object_agg(sequence, tripod_cell.last_value(sequence)), '{}')
    FROM tripod_cell.state, tripod_cell.shared_sequences(document) AS sequence WHERE document ? 'lanes'
$$;
