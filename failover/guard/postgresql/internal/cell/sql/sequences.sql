-- Returns the sequences of the unique columns of table $1, as cellcommand.Sequence without the next value.
WITH generated AS (
    {{template "generated.sql"}}
)
SELECT seqrelid::regclass::text, attname::text, 0::bigint, seqincrement, seqmin, seqmax
FROM generated g JOIN pg_sequence USING (seqrelid) JOIN pg_attribute a ON attrelid = relation AND a.attnum = g.attnum
WHERE relation = $1 AND EXISTS (SELECT FROM pg_index WHERE indrelid = relation AND indisunique AND a.attnum = ANY (indkey))
ORDER BY attname
