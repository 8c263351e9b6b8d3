-- Follows relations.sql, and returns a hash that changes whenever a table's column is altered, even to its previous definition.
SELECT encode(sha256(textsend(coalesce(string_agg(attrelid || ':' || attnum || ':' || a.xmin, ' ' ORDER BY attrelid, attnum), ''))), 'hex')
FROM pg_attribute a JOIN relations r ON r.oid = attrelid WHERE relkind = 'r' AND attnum > 0
