-- Describes the application's tables for a proposal, as the Go type table.
WITH {{template "relations.sql"}}
SELECT r.oid, nspname::text, relname::text, name::text,
    EXISTS (SELECT FROM pg_index WHERE indrelid = r.oid AND indisprimary),
    (SELECT coalesce(json_agg(json_build_object('name', attname, 'type', format_type(atttypid, atttypmod), 'notNull', attnotnull) ORDER BY a.attnum), '[]')
        FROM pg_attribute a WHERE attrelid = r.oid AND a.attnum > 0 AND NOT attisdropped),
    (SELECT coalesce(json_agg(json_build_object('parent', confrelid::bigint, 'pairs', (
            SELECT json_agg(json_build_object('own', a.attname, 'referenced', b.attname))
            FROM unnest(conkey, confkey) AS pair(own, referenced)
            JOIN pg_attribute a ON (a.attrelid, a.attnum) = (conrelid, pair.own)
            JOIN pg_attribute b ON (b.attrelid, b.attnum) = (confrelid, pair.referenced)
        )) ORDER BY conkey), '[]')
        FROM pg_constraint WHERE conrelid = r.oid AND contype = 'f' AND conparentid = 0)
FROM relations r WHERE relkind <> 'S' AND r.oid = root ORDER BY nspname, relname
