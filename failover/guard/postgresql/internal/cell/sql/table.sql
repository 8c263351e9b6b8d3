-- Describes table $2 of schema $1 with the key column $3, as the Go type table. It takes no lock on the table. $4 is true for
-- hashed keys. If $5 is true, a disabled trigger counts as missing.
WITH RECURSIVE described AS (
    {{keySQL}}
), tree AS (
    SELECT oid, 0 AS depth FROM described WHERE oid IS NOT NULL
    UNION ALL
    SELECT inhrelid, depth + 1 FROM pg_inherits JOIN tree ON inhparent = tree.oid
), row_triggers(trigger, event, condition, function, firing, needs_domain) AS (
    -- The WHEN clause of an AFTER trigger sees the final row at once. The cast runs the check. The condition is false unless the key
    -- changes or the transaction has entered a moving slot, so PostgreSQL queues no trigger event, even for a large COPY.
    SELECT name, 'AFTER ' || event, condition || ' OR current_setting(''tripod_cell.entered'', true) <> ''''', 'tripod_cell.check_row', 'O', false
    FROM (VALUES ('tripod_cell_insert', 'INSERT', 'NEW.%I::tripod_cell.%s_key IS NULL'),
        ('tripod_cell_update', 'UPDATE', 'OLD.%I::tripod_cell.%s_key IS DISTINCT FROM NEW.%1$I::%2$s'),
        ('tripod_cell_delete', 'DELETE', 'OLD.%I::tripod_cell.%s_key IS NULL')) AS checks(name, event, condition)
    UNION ALL
    VALUES ('tripod_cell_bypass', 'AFTER INSERT OR UPDATE', 'session_user <> ''tripod_cell'' AND NOT tripod.owns(NEW.%I::%s)',
        'tripod_cell.record_bypass', 'R', false)
    UNION ALL
    -- Only the apply worker of a move needs these. It filters the rows itself if the publication cannot.
    VALUES ('tripod_cell_apply', 'AFTER INSERT OR UPDATE OR DELETE', 'tripod_cell.is_comparing()', 'tripod_cell.record_row', 'R', false),
        ('tripod_cell_skip_new', 'BEFORE INSERT OR UPDATE', 'tripod_cell.is_unwanted(NEW.%I::%s)', 'tripod_cell.skip_row', 'R', true),
        ('tripod_cell_skip_old', 'BEFORE DELETE', 'tripod_cell.is_unwanted(OLD.%I::%s)', 'tripod_cell.skip_row', 'R', true)
), installed AS (
    SELECT t.oid, t.xmin, tgrelid, tgname, tgfoid, tgargs, tgenabled::text, depth FROM tree JOIN pg_trigger t ON tgrelid = tree.oid
)
SELECT {{keyColumns}},
    ARRAY(SELECT oid FROM tree ORDER BY depth, oid) AS oids,
    (SELECT jsonb_object_agg(tgrelid, versions) FROM (SELECT tgrelid, string_agg(xmin::text, '+' ORDER BY tgname) AS versions
        FROM installed WHERE tgname IN ('tripod_cell_insert', 'tripod_cell_bypass') GROUP BY tgrelid) AS checks) AS check_versions,
    ARRAY(SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = described.oid AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v'
        ORDER BY attname) AS columns,
    EXISTS (SELECT FROM installed WHERE tgname = 'tripod_cell_insert') AS has_triggers,
    ARRAY(
        SELECT format('CREATE OR REPLACE TRIGGER %s %s ON %s FOR EACH ROW WHEN (%s) EXECUTE FUNCTION %s(%L, %L)',
                trigger, event, name, format(condition, $3, key_type), function, $3, key_type)
            || CASE firing WHEN 'R' THEN format('; ALTER TABLE %s ENABLE REPLICA TRIGGER %s', name, trigger) ELSE '' END
        FROM row_triggers
        WHERE (is_domain OR NOT needs_domain) AND (SELECT count(*) FROM tree) <> (
            SELECT count(*) FROM installed t
            WHERE tgname = trigger AND tgfoid = to_regproc(function) AND (tgenabled = firing OR NOT $5)
                AND tgargs = convert_to($3, getdatabaseencoding()) || decode('00', 'hex') || convert_to(key_type, 'UTF8') || decode('00', 'hex')
                AND (depth > 0 OR trigger = 'tripod_cell_apply' OR EXISTS (SELECT FROM pg_depend
                    WHERE classid = 'pg_trigger'::regclass AND objid = t.oid AND refobjid = described.oid AND refobjsubid = described.attnum)))
        UNION ALL
        -- Partitions inherit row triggers, but not TRUNCATE triggers.
        SELECT format('CREATE OR REPLACE TRIGGER tripod_cell_truncate BEFORE TRUNCATE ON %s EXECUTE FUNCTION tripod_cell.check_write()', oid::regclass)
        FROM tree WHERE oid NOT IN (SELECT tgrelid FROM installed WHERE tgname = 'tripod_cell_truncate' AND (tgenabled = 'O' OR NOT $5))
    ) AS repairs
FROM described
