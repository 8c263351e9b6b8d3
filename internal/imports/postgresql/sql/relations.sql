-- Defines "relations": the user's relations, and those of an extension whose contents pg_dump would dump.
WITH relations AS (
    SELECT c.*, c.oid::regclass::text AS name, e.extname
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    LEFT JOIN pg_depend d ON classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e'
    LEFT JOIN pg_extension e ON e.oid = refobjid
    WHERE nspname !~ '^(pg_|information_schema$|tripod_import_)' AND relkind NOT IN ('i', 'I') AND (e.oid IS NULL OR c.oid = ANY (extconfig))
)
