-- Describes table $2 of schema $1 with the key column $3, as the Go type table. It takes no lock on the table. $4 is true for
-- hashed keys. If $5 is true, a disabled trigger counts as missing.
WITH RECURSIVE root AS (
    SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = $1::text::name AND c.relname = $2::text::name
), tree AS (
    SELECT oid, 0 AS depth FROM root
    UNION ALL
    SELECT inhrelid, depth + 1 FROM pg_inherits JOIN tree ON inhparent = tree.oid
), row_triggers(name, event, condition, function) AS (
    -- The WHEN clause of an AFTER trigger sees the final row at once. The cast runs the check, and the condition is false unless
    -- the key changes, so PostgreSQL queues no trigger event, even for a large COPY.
    VALUES ('tripod_cell_insert', 'INSERT', 'NEW.%I::tripod_cell.%s_key IS NULL', 'tripod_cell.check_write'),
        ('tripod_cell_update', 'UPDATE', 'OLD.%I::tripod_cell.%s_key IS DISTINCT FROM NEW.%1$I', 'tripod_cell.check_key_change'),
        ('tripod_cell_delete', 'DELETE', 'OLD.%I::tripod_cell.%s_key IS NULL', 'tripod_cell.check_write')
), installed AS (
    SELECT t.oid, tgrelid, tgname, tgfoid, tgargs, depth FROM tree JOIN pg_trigger t ON tgrelid = tree.oid WHERE tgenabled = 'O' OR NOT $5
)
SELECT format('%I.%I', $1, $2), quote_ident($3::text), key_type,
    ARRAY(SELECT oid FROM tree ORDER BY depth, oid),
    ARRAY(SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = root.oid AND attnum > 0 AND NOT attisdropped ORDER BY attname),
    ARRAY(
        SELECT format('CREATE OR REPLACE TRIGGER %s AFTER %s ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION %s(%L)',
            name, event, root.oid::regclass, format(condition, $3, key_type), function, $3)
        FROM row_triggers
        WHERE (SELECT count(*) FROM tree) <> (
            SELECT count(*) FROM installed t
            WHERE tgname = name AND tgfoid = to_regproc(function) AND tgargs = convert_to($3, getdatabaseencoding()) || decode('00', 'hex')
                AND (depth > 0 OR EXISTS (
                    SELECT FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND objid = t.oid AND refobjid = root.oid AND refobjsubid = a.attnum)))
        UNION ALL
        -- Partitions inherit row triggers, but not TRUNCATE triggers.
        SELECT format('CREATE OR REPLACE TRIGGER tripod_cell_truncate BEFORE TRUNCATE ON %s EXECUTE FUNCTION tripod_cell.check_write()', oid::regclass)
        FROM tree WHERE oid NOT IN (SELECT tgrelid FROM installed WHERE tgname = 'tripod_cell_truncate')
    ) AS repairs,
    CASE
        WHEN root.oid IS NULL THEN 'does not exist. Create the table or remove it from the KeySpace''s spec.tables'
        WHEN root.relispartition THEN 'is a partition. List its parent table in the KeySpace''s spec.tables instead'
        WHEN EXISTS (SELECT FROM tree JOIN pg_class c USING (oid) WHERE c.relkind NOT IN ('r', 'p') OR depth > 0 AND NOT c.relispartition)
            THEN 'is a view, or uses foreign tables or inheritance. A KeySpace supports only ordinary and partitioned tables'
        WHEN a.attnum IS NULL THEN format('has no column %I. Correct the key in the KeySpace''s spec.tables', $3)
        WHEN a.atttypid <> ALL ('{int2,int4,int8,text,varchar,uuid}'::regtype[])
            THEN format('has a key column of type %s, which a KeySpace does not support. Use an integer type, text, varchar or uuid', a.atttypid::regtype)
        WHEN a.atttypid = 'uuid'::regtype AND NOT $4 THEN 'has a key column of type uuid, which requires a KeySpace with keyType "Hashed"'
        WHEN a.attcollation >= 16384 THEN 'has a key column with a user-defined collation, which a KeySpace does not support. Use a built-in collation'
        WHEN $4 AND getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII')
            THEN 'is in a database whose encoding is not UTF8. A KeySpace with keyType "Hashed" requires UTF8'
        ELSE ''
    END AS problem
FROM (SELECT) AS one_row
LEFT JOIN root ON true
LEFT JOIN pg_attribute a ON a.attrelid = root.oid AND a.attname = $3::text::name AND a.attnum > 0
CROSS JOIN LATERAL (
    SELECT CASE a.atttypid WHEN 'uuid'::regtype THEN 'uuid' WHEN 'text'::regtype THEN 'text' WHEN 'varchar'::regtype THEN 'text' ELSE 'bigint' END
) AS k(key_type)
