SELECT 4, 'ForeignKey',
    format('foreign key %I of %s table %s refers to %s table %s, whose row can be in another cell. %s', conname, child.kind, child.name, parent.kind, parent.name,
        CASE WHEN pairs_keys THEN 'Include the key columns of both tables in the constraint'
            WHEN child.kind = parent.kind THEN 'Drop the constraint, and check the reference in the application'
            ELSE 'Declare the tables differently, or drop the constraint' END),
    CASE WHEN pairs_keys THEN
        format(E'CREATE UNIQUE INDEX IF NOT EXISTS %I ON %s (%s, %s);\n', left(parent.relname, 48) || '_' || left(md5(referenced), 6) || '_key',
            parent.name, referenced, parent.key) ||
        format('ALTER TABLE %s DROP CONSTRAINT %I, ADD CONSTRAINT %2$I FOREIGN KEY (%s, %s) REFERENCES %s (%s, %s)%s%s%s;', child.name, conname,
            own, child.key, parent.name, referenced, parent.key,
            CASE confupdtype WHEN 'c' THEN ' ON UPDATE CASCADE' WHEN 'r' THEN ' ON UPDATE RESTRICT' END,
            CASE confdeltype WHEN 'c' THEN ' ON DELETE CASCADE' WHEN 'r' THEN ' ON DELETE RESTRICT'
                WHEN 'n' THEN format(' ON DELETE SET NULL (%s)', own) WHEN 'd' THEN format(' ON DELETE SET DEFAULT (%s)', own) END,
            CASE WHEN condeferred THEN ' INITIALLY DEFERRED' WHEN condeferrable THEN ' DEFERRABLE' END)
    ELSE format('ALTER TABLE %s DROP CONSTRAINT %I;', child.name, conname) END
FROM pg_constraint
JOIN relations child ON child.oid = conrelid
JOIN relations parent ON parent.oid = confrelid
CROSS JOIN LATERAL (
    SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY position) AS own, string_agg(quote_ident(b.attname), ', ' ORDER BY position) AS referenced,
        bool_or(a.attnum = child.attnum AND b.attnum = parent.attnum) AS has_keys, bool_and(a.attnum <> child.attnum AND b.attnum <> parent.attnum) AS pairs_keys
    FROM unnest(conkey, confkey) WITH ORDINALITY AS pair(own, referenced, position)
    JOIN pg_attribute a ON (a.attrelid, a.attnum) = (conrelid, pair.own)
    JOIN pg_attribute b ON (b.attrelid, b.attnum) = (confrelid, pair.referenced)
) AS columns
WHERE contype = 'f' AND conparentid = 0 AND 'undeclared' NOT IN (child.kind, parent.kind) AND CASE parent.kind
    WHEN 'keyed' THEN child.kind <> 'keyed' OR child.attnum IS NOT NULL AND parent.attnum IS NOT NULL AND NOT has_keys
    WHEN 'local' THEN child.kind <> 'local' END
UNION ALL
SELECT 5, 'UniqueIndex',
    format('index %s of table %s lacks key column %s, so cells can accept rows that conflict. With that column, its values are unique only for each key',
        indexrelid::regclass, name, key),
    CASE WHEN indisexclusion THEN NULL
        WHEN conname IS NULL THEN format(E'DROP INDEX %s;\nCREATE UNIQUE INDEX %I ON %s (%s, %s)%s;', indexrelid::regclass, relname, name, list, key,
            ' WHERE ' || pg_get_expr(indpred, indrelid))
        ELSE format('ALTER TABLE %s DROP CONSTRAINT %I, ADD CONSTRAINT %2$I %s (%s, %s)%s;', name, conname,
            CASE WHEN indisprimary THEN 'PRIMARY KEY' WHEN indnullsnotdistinct THEN 'UNIQUE NULLS NOT DISTINCT' ELSE 'UNIQUE' END, list, key,
            CASE WHEN condeferred THEN ' INITIALLY DEFERRED' WHEN condeferrable THEN ' DEFERRABLE' END) END
FROM conflicting_indexes
JOIN pg_class c ON c.oid = indexrelid
LEFT JOIN pg_constraint ON conindid = indexrelid AND contype <> 'f'
CROSS JOIN LATERAL (SELECT string_agg(pg_get_indexdef(indexrelid, n, false), ', ' ORDER BY n) FROM generate_series(1, indnkeyatts) n) AS columns(list)
