-- Returns the statements that drop the triggers of all tables except those in $1.
SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass)
FROM pg_trigger
WHERE tgfoid = 'tripod_cell.check_write'::regproc AND tgparentid = 0 AND tgrelid <> ALL (coalesce($1::oid[], '{}'))
