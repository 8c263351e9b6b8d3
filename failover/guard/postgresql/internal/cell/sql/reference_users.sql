-- Returns a query for each foreign key to reference table $1, and the table that has that foreign key. Table $2 has the
-- previous rows that were changed.
-- The query finds the constraint's name if a row refers to a key that is gone.
SELECT format('SELECT %L FROM (SELECT %s FROM %s EXCEPT SELECT %2$s FROM %4$s) gone WHERE EXISTS (SELECT FROM %s child WHERE (%s) = (%s)) LIMIT 1',
        format('foreign key %I of table %s', conname, conrelid::regclass), string_agg(quote_ident(b.attname), ', '), $2::text, confrelid::regclass,
        conrelid::regclass, string_agg('child.' || quote_ident(a.attname), ', '), string_agg('gone.' || quote_ident(b.attname), ', ')),
    conrelid
FROM pg_constraint, unnest(conkey, confkey) AS pair(own, referenced), pg_attribute a, pg_attribute b
WHERE contype = 'f' AND conparentid = 0 AND confrelid = $1::oid
    AND (a.attrelid, a.attnum) = (conrelid, own) AND (b.attrelid, b.attnum) = (confrelid, referenced)
GROUP BY conname, conrelid, confrelid
