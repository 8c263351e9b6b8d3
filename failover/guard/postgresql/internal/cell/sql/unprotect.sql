-- Returns the statements that drop the triggers of all tables except the keyed tables $1 and the reference tables of layout $2.
SELECT string_agg(format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass), ';')
FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
WHERE pronamespace = 'tripod_cell'::regnamespace AND tgname ~ '^tripod_cell_' AND tgparentid = 0 AND CASE tgname
    WHEN 'tripod_cell_reference' THEN tgrelid NOT IN (SELECT tripod_cell.reference_relations($2))
    ELSE tgrelid <> ALL (coalesce($1::oid[], '{}')) END
GROUP BY tgrelid
