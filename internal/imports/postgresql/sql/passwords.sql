-- Copies SCRAM verifiers to the roles that have no password, inside the pod. Only a superuser can read them on the source.
\set query 'SELECT pg_catalog.json_object_agg(rolname, rolpassword) FROM pg_catalog.pg_authid'
\set verifiers `PGAPPNAME=:'import'_passwords psql -XAtqw -d :'source' -c :'query' </dev/null`
SELECT format('ALTER ROLE %I PASSWORD %L', rolname, value) FROM json_each_text(:'verifiers') JOIN pg_authid ON rolname = key
WHERE rolpassword IS NULL AND value LIKE 'SCRAM-SHA-256$%' AND rolname !~ '^(pg_|tripod_|postgres$)' \gexec
