-- Returns the violations of the rules, in an order in which their statements can be run. $1 is a cellcommand.Layout.
WITH RECURSIVE {{template "relations.sql"}},
copied AS (
    SELECT * FROM relations WHERE relkind <> 'S' AND (kind = 'reference' OR attnum IS NOT NULL)
), keyed AS (
    SELECT * FROM copied WHERE kind = 'keyed'
), indexes AS (
    SELECT *, (indkey::int2[])[0:indnkeyatts - 1] AS columns FROM pg_index WHERE indrelid IN (SELECT oid FROM copied)
), conflicting_indexes AS (
    -- The values of a sequence or of a UUID differ between cells.
    SELECT i.*, name, key FROM keyed k JOIN indexes i ON indrelid = k.oid
    WHERE (indisunique OR indisexclusion) AND k.attnum <> ALL (columns)
        AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = indexrelid)
        AND (indisexclusion OR NOT EXISTS (SELECT FROM sequence_columns s WHERE relation = indrelid AND s.attnum = ANY (columns))
            AND NOT EXISTS (SELECT FROM pg_attribute a WHERE attrelid = indrelid AND a.attnum = ANY (columns) AND atttypid = 'uuid'::regtype))
), column_types(relation, attname, type) AS (
    -- Each column's type, and the types of which that one is built.
    SELECT attrelid, attname, atttypid FROM relations JOIN pg_attribute ON attrelid = oid WHERE oid = root AND pg_attribute.attnum > 0 AND NOT attisdropped
    UNION
    SELECT relation, attname, part FROM column_types JOIN pg_type t ON t.oid = type, LATERAL (
        SELECT typbasetype WHERE typtype = 'd'
        UNION ALL SELECT typelem WHERE typtype = 'b' AND typcategory = 'A'
        UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 AND NOT attisdropped
        UNION ALL SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid)
    ) AS parts(part)
), base_types AS (
    SELECT relation, attname, typname::text FROM column_types JOIN pg_type t ON t.oid = type WHERE typtype = 'b' AND typcategory <> 'A'
), findings(position, rule, message, fix) AS (
    {{template "table_rules.sql"}}
    UNION ALL
    {{template "constraint_rules.sql"}}
    UNION ALL
    {{template "identity_rules.sql"}}
    UNION ALL
    {{template "sequence_rules.sql"}}
)
SELECT rule, message, coalesce(fix, '') FROM findings ORDER BY position, message COLLATE "C"
