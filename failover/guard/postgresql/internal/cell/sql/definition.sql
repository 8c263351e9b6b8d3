-- Returns what must be equal in two cells about table $1. Column order, defaults and constraint names may differ.
SELECT line FROM (
    SELECT concat_ws(' ', 'column', quote_ident(attname), format_type(atttypid, atttypmod),
        CASE WHEN attnotnull THEN 'not null' END, CASE WHEN attgenerated <> '' THEN 'generated' END,
        (SELECT 'with values ' || string_agg(quote_literal(enumlabel), ', ' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = atttypid))
    FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
    UNION
    SELECT 'constraint ' || pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = $1 AND contype IN ('c', 'f', 'p', 'u', 'x') AND conparentid = 0
    UNION
    SELECT CASE WHEN indisreplident THEN 'replica identity' ELSE 'unique index' END || substring(pg_get_indexdef(indexrelid) FROM ' USING .*')
    FROM pg_index
    WHERE indrelid = $1 AND indisunique AND (indisreplident OR NOT EXISTS (SELECT FROM pg_constraint WHERE conindid = indexrelid AND contype <> 'f'))
    UNION
    SELECT 'replica identity full' FROM pg_class WHERE oid = $1 AND relreplident = 'f'
) AS lines(line)
ORDER BY line COLLATE "C"
