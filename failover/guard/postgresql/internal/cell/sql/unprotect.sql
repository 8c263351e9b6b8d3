-- Returns the statements that drop the triggers of all tables except those in $1.
SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass)
FROM pg_trigger
WHERE tgfoid IN ('tripod_cell.check_write'::regproc, 'tripod_cell.check_key_change'::regproc)
    AND tgparentid = 0 AND tgrelid <> ALL (coalesce($1::oid[], '{}'))
