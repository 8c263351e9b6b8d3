-- Returns the statements that create the missing triggers of a table. Triggers that an owner has disabled are left to the next Sync.
CREATE OR REPLACE FUNCTION tripod_cell.missing_triggers(schema_name text, table_name text, key_name text, hashed boolean, include_disabled boolean)
RETURNS SETOF text LANGUAGE sql AS $$
    SELECT unnest(repairs) FROM ({{template "table.sql"}}) AS described WHERE problem = ''
$$;

-- A listed table gets its triggers in the transaction that creates it, renames it, or adds a partition to it. A sequence gets its
-- lane in the transaction that creates or alters it.
CREATE OR REPLACE FUNCTION tripod_cell.protect_tables() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    listed record;
    repair text;
    sequences regclass[];
BEGIN
    IF NOT EXISTS (SELECT FROM pg_event_trigger_ddl_commands() WHERE schema_name IS DISTINCT FROM 'pg_temp') THEN
        RETURN;
    END IF;
    FOR listed IN
        SELECT n.nspname, t.name, t.key
        FROM jsonb_to_recordset((SELECT document->'tables' FROM tripod_cell.state)) AS t(schema text, name text, key text)
        JOIN pg_namespace n ON n.nspname = coalesce(nullif(t.schema, ''), 'public')::name
        JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.name::name
        WHERE EXISTS (SELECT FROM pg_event_trigger_ddl_commands() d
            WHERE d.classid = 'pg_class'::regclass AND c.oid IN (d.objid, pg_partition_root(d.objid))
                OR d.classid = 'pg_namespace'::regclass AND d.objid = n.oid)
    LOOP
        FOR repair IN SELECT tripod_cell.missing_triggers(listed.nspname, listed.name, listed.key, {{.Hashed}}, false) LOOP
            EXECUTE repair;
        END LOOP;
    END LOOP;
    FOR repair IN SELECT statement FROM tripod_cell.missing_reference_triggers() WHERE relation IN (
        SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_class'::regclass)
    LOOP
        EXECUTE repair;
    END LOOP;
    -- PostgreSQL does not say which objects a GRANT has changed.
    sequences := ARRAY(SELECT sequence FROM tripod_cell.managed_sequences() AS sequence
        WHERE TG_TAG = 'GRANT' OR sequence IN (SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_class'::regclass));
    PERFORM tripod_cell.advance_sequence(sequence, NULL) FROM unnest(sequences) AS sequence WHERE TG_TAG <> 'GRANT';
    PERFORM tripod_cell.forbid_setval(sequences);
END $$;
DROP EVENT TRIGGER IF EXISTS tripod_cell_protect_tables;
CREATE EVENT TRIGGER tripod_cell_protect_tables ON ddl_command_end
    WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'ALTER TABLE', 'CREATE SCHEMA', 'ALTER SCHEMA', 'CREATE SEQUENCE', 'ALTER SEQUENCE', 'GRANT')
    EXECUTE FUNCTION tripod_cell.protect_tables();
