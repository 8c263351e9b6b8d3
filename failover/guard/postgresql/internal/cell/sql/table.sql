-- Describes table $2 of schema $1 with the key column $3, as the Go type table. It takes no lock on the table.
WITH RECURSIVE root AS (
    SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = $1::text::name AND c.relname = $2::text::name
), tree AS (
    SELECT oid, 0 AS depth FROM root
    UNION ALL
    SELECT inhrelid, depth + 1 FROM pg_inherits JOIN tree ON inhparent = tree.oid
)
SELECT format('%I.%I', $1, $2), quote_ident($3),
    CASE a.atttypid WHEN 'uuid'::regtype THEN 'uuid' WHEN 'text'::regtype THEN 'text' WHEN 'varchar'::regtype THEN 'text' ELSE 'bigint' END,
    ARRAY(SELECT oid FROM tree ORDER BY depth, oid),
    ARRAY(SELECT oid::regclass::text FROM tree ORDER BY depth, oid),
    ARRAY(SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = root.oid AND attnum > 0 AND NOT attisdropped ORDER BY attname),
    NOT EXISTS (SELECT FROM tree WHERE 4 <> (
        SELECT count(*) FROM pg_trigger t
        WHERE tgrelid = tree.oid AND tgfoid = to_regproc('tripod_cell.check_write') AND tgenabled = 'O'
            AND (tgqual IS NULL OR depth > 0 OR EXISTS (
                SELECT FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND objid = t.oid AND refobjid = root.oid AND refobjsubid = a.attnum)))),
    CASE
        WHEN root.oid IS NULL THEN 'does not exist; create the table or remove it from spec.tables'
        WHEN root.relispartition THEN 'is a partition; list its parent table in spec.tables instead'
        WHEN EXISTS (SELECT FROM tree JOIN pg_class c USING (oid) WHERE c.relkind NOT IN ('r', 'p') OR depth > 0 AND NOT c.relispartition)
            THEN 'is a view, or uses foreign tables or inheritance; a KeySpace supports only ordinary and partitioned tables'
        WHEN a.attnum IS NULL THEN format('has no column %I; correct the key in spec.tables', $3)
        WHEN a.atttypid <> ALL ('{int2,int4,int8,text,varchar,uuid}'::regtype[])
            THEN format('has a key column of type %s; use an integer type, text, varchar or uuid', a.atttypid::regtype)
        WHEN a.atttypid = 'uuid'::regtype AND NOT $4 THEN 'has a key column of type uuid, which requires keyType Hashed'
        WHEN a.attcollation >= 16384 THEN 'has a key column with a user-defined collation; use a built-in collation'
        WHEN $4 AND getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII') THEN 'is in a database whose encoding is not UTF8, which keyType Hashed requires'
        ELSE ''
    END
FROM (SELECT) AS one_row
LEFT JOIN root ON true
LEFT JOIN pg_attribute a ON a.attrelid = root.oid AND a.attname = $3::text::name AND a.attnum > 0
