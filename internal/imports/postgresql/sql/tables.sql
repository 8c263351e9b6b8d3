-- Follows relations.sql.
SELECT json_build_object(
    'name', name,
    'columns', (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM pg_attribute WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped),
    'problem', CASE
        WHEN extname IS NOT NULL THEN format('belongs to extension %I, so its rows cannot be replicated. Pass --skip-rows, and copy your own rows manually', extname)
        WHEN relpersistence = 'u' THEN 'is unlogged. Run ALTER TABLE ... SET LOGGED, or pass --skip-rows to import it empty'
        WHEN NOT pg_has_role(relowner, 'USAGE') THEN format('can only be published by its owner. Run GRANT %s TO %I', relowner::regrole, current_user)
        WHEN row_security_active(r.oid) THEN format('hides rows with row-level security. Run ALTER ROLE %I BYPASSRLS', current_user)
        WHEN EXISTS (SELECT FROM pg_index WHERE indrelid = r.oid AND indisvalid AND indimmediate
            AND (indisreplident AND relreplident = 'i' OR indisprimary AND relreplident IN ('d', 'f'))) THEN NULL
        WHEN relreplident <> 'f' THEN 'has no replica identity, so its updates would fail. Add a primary key that is not deferrable, or set REPLICA IDENTITY FULL'
        WHEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = r.oid AND NOT attisdropped
            AND rtrim(atttypid::regtype::text, '[]') IN ('json', 'jsonpath', 'xml', 'point', 'line', 'lseg', 'box', 'path', 'polygon', 'circle'))
            THEN 'has a column without an equality operator, which REPLICA IDENTITY FULL requires. Add a primary key'
    END)
FROM relations r WHERE relkind = 'r' ORDER BY name
