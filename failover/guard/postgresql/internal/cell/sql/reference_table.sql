-- Describes reference table $2 of schema $1, as the Go type referenceTable.
WITH root AS (
    SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE (nspname, relname) = ($1::text::name, $2::text::name) AND relkind IN ('r', 'p')
), columns AS (
    -- An UPDATE cannot set a column that is always an identity, so a row with another value there counts as another row.
    SELECT attnum, quote_ident(attname) AS name,
        attidentity = 'a' OR EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey)) AS identifies
    FROM root JOIN pg_attribute ON attrelid = oid WHERE attnum > 0 AND NOT attisdropped AND attgenerated = ''
)
SELECT $1, $2, oid::regclass::text, oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(oid) WHERE level > 0 ORDER BY 1),
    ARRAY(SELECT name FROM columns WHERE identifies ORDER BY attnum), ARRAY(SELECT name FROM columns WHERE NOT identifies ORDER BY attnum)
FROM root WHERE EXISTS (SELECT FROM pg_index WHERE indrelid = oid AND indisprimary)
