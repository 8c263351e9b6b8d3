-- Returns why the rows of the tables and partitions $1, with the quoted key columns $2, cannot move.
WITH keyed AS (
    SELECT c.oid, c.oid::regclass AS name, relkind, relpersistence, relreplident, key, attnum, attnotnull, attgenerated
    FROM unnest($1::oid[], $2::text[]) AS listed(oid, key)
    JOIN pg_class c USING (oid)
    JOIN pg_attribute ON attrelid = c.oid AND quote_ident(attname) = key
), indexes AS (
    SELECT *, (indkey::int2[])[0:indnkeyatts - 1] AS columns FROM pg_index WHERE indrelid = ANY ($1)
), generated AS (
    {{template "generated.sql"}}
)
SELECT format('key column %s of table %s allows nulls, but a row without a key belongs to no cell. Run ALTER TABLE %2$s ALTER %1$s SET NOT NULL', key, name)
FROM keyed WHERE NOT attnotnull
UNION ALL
SELECT format('key column %s of table %s is generated, so logical replication cannot filter by it. Use an ordinary column', key, name)
FROM keyed WHERE attgenerated <> ''
UNION ALL
SELECT format('table %s is unlogged, so it cannot be replicated. Run ALTER TABLE %1$s SET LOGGED', name) FROM keyed WHERE relpersistence <> 'p'
UNION ALL
SELECT format('key column %s is not part of the replica identity of table %s, so logical replication cannot filter by it. '
    'Add the column to the primary key', key, name)
FROM keyed WHERE relreplident <> 'f' AND NOT EXISTS (
    SELECT FROM indexes WHERE indrelid = keyed.oid AND attnum = ANY (columns) AND indisvalid AND indimmediate
        AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)
UNION ALL
SELECT format('moved rows could conflict with existing rows in index %s of table %s. Add key column %s to the index', indexrelid::regclass, name, key)
FROM keyed JOIN indexes ON indrelid = keyed.oid
WHERE (indisunique OR indisexclusion) AND attnum <> ALL (columns)
    AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = indexrelid)
    AND NOT EXISTS (SELECT FROM generated g WHERE relation = indrelid AND g.attnum = ANY (columns))
    AND NOT EXISTS (SELECT FROM pg_attribute a WHERE attrelid = indrelid AND a.attnum = ANY (columns) AND atttypid = 'uuid'::regtype)
UNION ALL
SELECT format('foreign key %I of table %s can refer to a row of %s that moves to another cell. %s', conname, conrelid::regclass, parent.name,
    CASE WHEN child.oid IS NULL THEN format('Add %s to the KeySpace''s spec.tables or drop the constraint', conrelid::regclass)
        ELSE 'Include the key columns of both tables in the constraint, or drop it' END)
FROM pg_constraint JOIN keyed parent ON parent.oid = confrelid LEFT JOIN keyed child ON child.oid = conrelid
WHERE contype = 'f' AND conparentid = 0
    AND NOT EXISTS (SELECT FROM unnest(conkey, confkey) AS pair(own, referenced) WHERE own = child.attnum AND referenced = parent.attnum)
UNION ALL
SELECT format('trigger %I of table %s would fire for each row that the move copies or deletes. Run ALTER TABLE %2$s ENABLE TRIGGER %1$I', tgname, name)
FROM keyed JOIN pg_trigger ON tgrelid = keyed.oid WHERE tgenabled IN ('A', 'R')
ORDER BY 1
