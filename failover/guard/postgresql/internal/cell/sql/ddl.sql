-- Returns the statements that create the missing triggers of a table. Triggers that an owner has disabled are left to the next Sync.
CREATE OR REPLACE FUNCTION tripod_cell.missing_triggers(schema_name text, table_name text, key_name text, hashed boolean, include_disabled boolean)
RETURNS SETOF text LANGUAGE sql AS $$
    SELECT unnest(repairs) FROM ({{template "table.sql"}}) AS described WHERE problem = ''
$$;

-- A listed table gets its triggers in the transaction that creates it, renames it, or adds a partition to it.
CREATE OR REPLACE FUNCTION tripod_cell.protect_tables() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    listed record;
    repair text;
BEGIN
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
END $$;
DROP EVENT TRIGGER IF EXISTS tripod_cell_protect_tables;
CREATE EVENT TRIGGER tripod_cell_protect_tables ON ddl_command_end
    WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'ALTER TABLE', 'CREATE SCHEMA', 'ALTER SCHEMA')
    EXECUTE FUNCTION tripod_cell.protect_tables();
