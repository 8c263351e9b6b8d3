-- Describes column $3 of table $2 in schema $1 as a key. $4 is true for hashed keys. It takes no lock on the table.
WITH RECURSIVE root AS (
    SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = $1::text::name AND c.relname = $2::text::name
), key AS (
    SELECT a.* FROM root JOIN pg_attribute a ON attrelid = root.oid AND attname = $3::text::name AND attnum > 0
), types(type, modifier) AS (
    SELECT atttypid, atttypmod FROM key
    UNION ALL
    SELECT typbasetype, typtypmod FROM types JOIN pg_type ON oid = type WHERE typtype = 'd'
), base AS (
    -- The modifier of numeric holds the precision and the scale. With a fraction, equal keys could have different texts.
    SELECT type, CASE
        WHEN type = ANY ('{int2,int4,int8}'::regtype[]) THEN 'bigint'
        WHEN type = ANY ('{text,varchar,bpchar}'::regtype[]) THEN 'text'
        WHEN type = 'uuid'::regtype THEN 'uuid'
        WHEN type = 'numeric'::regtype AND modifier > 0 AND (modifier - 4) & 65535 = 0
            THEN CASE WHEN (modifier - 4) >> 16 <= 18 THEN 'bigint' ELSE 'text' END
    END AS key_type
    FROM types JOIN pg_type ON oid = type WHERE typtype <> 'd'
)
SELECT root.oid, attnum, format('%I.%I', $1, $2) AS name, quote_ident($3::text) AS key, coalesce(key_type, 'bigint') AS key_type,
    -- The row filter of a publication admits neither a cast through text nor a domain.
    format(CASE WHEN type <> 'numeric'::regtype THEN '%I' WHEN key_type = 'text' THEN 'textin(numeric_out(%I))' ELSE '%I::bigint' END, $3) AS key_value,
    coalesce(atttypid <> type, false) AS is_domain,
    coalesce(NOT attnotnull OR NOT $4 AND key_type = 'text' OR type = 'numeric'::regtype, false) AS needs_scan,
    coalesce(rule, '') AS rule, coalesce(problem, '') AS problem, coalesce(fix, '') AS fix
FROM (SELECT) AS one_row
LEFT JOIN root ON true
LEFT JOIN key ON true
LEFT JOIN base ON true
LEFT JOIN LATERAL (
    SELECT * FROM (VALUES
        (1, root.oid IS NULL, 'MissingTable', 'does not exist. Create the table or remove it from the KeySpace''s spec.tables', NULL),
        (2, root.relispartition, 'TableKind', 'is a partition. List its parent table in the KeySpace''s spec.tables instead', NULL),
        (3, root.relkind NOT IN ('r', 'p') OR root.relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE root.oid IN (inhrelid, inhparent))
            OR EXISTS (SELECT FROM pg_foreign_table WHERE pg_partition_root(ftrelid) = root.oid), 'TableKind',
            'is a view, or uses foreign tables or inheritance. A KeySpace supports only ordinary and partitioned tables', NULL),
        (4, attnum IS NULL, 'MissingKey', format('has no column %I. Add the column, or correct the key in the KeySpace''s spec.tables', $3), NULL),
        (5, format_type(type, NULL) ~ '(^|[.])citext$', 'KeyType',
            'has a key column of type citext, in which equal keys can have different hashes. Store and look up the keys in lowercase',
            format('ALTER TABLE %I.%I ALTER %I TYPE text USING lower(%3$I::text), ADD CHECK (%3$I = lower(%3$I));', $1, $2, $3)),
        (6, key_type IS NULL, 'KeyType', format('has a key column of type %s, which a KeySpace does not support. '
            'Use an integer type, numeric with a scale of 0, text, varchar, char or uuid', format_type(atttypid, atttypmod)), NULL),
        (7, key_type = 'uuid' AND NOT $4, 'KeyType', 'has a key column of type uuid, which requires a KeySpace with keyType "Hashed"', NULL),
        (8, attcollation >= 16384, 'KeyType', 'has a key column with a user-defined collation, which a KeySpace does not support',
            format('ALTER TABLE %I.%I ALTER %I TYPE %s COLLATE "C";', $1, $2, $3, format_type(atttypid, atttypmod))),
        (9, $4 AND getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII'), 'KeyType',
            'is in a database whose encoding is not UTF8. A KeySpace with keyType "Hashed" requires UTF8', NULL)
    ) AS checks(position, violated, rule, problem, fix)
    WHERE violated ORDER BY position LIMIT 1
) AS first_violation ON true
