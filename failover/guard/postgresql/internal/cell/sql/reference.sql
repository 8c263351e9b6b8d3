-- Each statement that writes a reference table appends a random token. Their sum is a version that no lossy failover repeats.
CREATE TABLE IF NOT EXISTS tripod_cell.reference_changes (relation regclass NOT NULL, token numeric NOT NULL);
ALTER TABLE tripod_cell.reference_changes REPLICA IDENTITY FULL;
-- The reference tables that hold nothing but a copy from the current reference cell, and may therefore be overwritten.
CREATE TABLE IF NOT EXISTS tripod_cell.reference_copies (schema text, name text, cell text NOT NULL, PRIMARY KEY (schema, name));

CREATE OR REPLACE FUNCTION tripod_cell.check_reference_write() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    layout record;
BEGIN
    SELECT document->>'referenceCell' AS cell, document ? 'migrating' AS migrating INTO layout FROM tripod_cell.state;
    IF layout.cell = tripod.cell() THEN
        INSERT INTO tripod_cell.reference_changes VALUES (TG_RELID, trunc(1e15 * random()) + txid_current());
    -- The reference cell's rows later replace what is written here, so the application's own writes must fail during a migration too.
    ELSIF NOT (layout.migrating AND current_setting('application_name') = '{{migrationSession}}'
        AND pg_has_role((SELECT relowner FROM pg_class WHERE oid = TG_RELID), 'USAGE')) THEN
        RAISE 'reference table % accepts writes only in cell (shard) %, but this database is cell %', TG_RELID::regclass, layout.cell, tripod.cell()
            USING ERRCODE = 'TC405', DETAIL = format('{"cell":%s}', to_json(layout.cell)),
                HINT = 'A migration of a release order may write it in every cell, as its owner and with the application_name {{migrationSession}}.';
    END IF;
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION tripod_cell.reference_relations(layout jsonb) RETURNS SETOF oid LANGUAGE sql STABLE AS $$
    WITH {{relationsSQL}} SELECT oid FROM relations WHERE kind = 'reference' AND relkind <> 'S'
$$;

-- A statement fires only the trigger of the table that it names, so each partition needs one.
CREATE OR REPLACE FUNCTION tripod_cell.missing_reference_triggers(OUT relation oid, OUT statement text) RETURNS SETOF record LANGUAGE sql STABLE AS $$
    SELECT relation, format('CREATE OR REPLACE TRIGGER tripod_cell_reference BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %s '
        'EXECUTE FUNCTION tripod_cell.check_reference_write()', relation::regclass)
    FROM tripod_cell.state, tripod_cell.reference_relations(document) AS relation
    WHERE document ? 'referenceTables' AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = relation AND tgname = 'tripod_cell_reference' AND tgenabled = 'O')
$$;

-- DDL can change rows too, and a table may have been written while it lacked its trigger.
CREATE OR REPLACE FUNCTION tripod_cell.reference_version(root regclass) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT md5(string_agg(concat_ws(' ', relfilenode, relnatts, (SELECT sum(token) FROM tripod_cell.reference_changes WHERE relation = c.oid),
        (SELECT xmin FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'tripod_cell_reference')), ',' ORDER BY c.oid))
    FROM pg_class c WHERE c.oid IN (SELECT root UNION SELECT relid FROM pg_partition_tree(root))
$$;
