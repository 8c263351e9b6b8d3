-- These common table expressions classify the application's tables and sequences. $1 is a cellcommand.Layout.
listed AS MATERIALIZED (
    SELECT kind, coalesce(nullif(t->>'schema', ''), 'public')::name AS schema, (t->>'name')::name AS name, (t->>'key')::name AS key
    FROM (VALUES ('keyed', 'tables'), ('reference', 'referenceTables'), ('local', 'localTables')) AS lists(kind, field),
        jsonb_array_elements($1::jsonb->field) AS t
), namespaces AS (
    SELECT * FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$|tripod(_|$))'
), extension_members AS (
    SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), relations AS MATERIALIZED (
    -- A partition has the kind and the key of its root.
    SELECT c.oid, c.oid::regclass AS name, r.oid AS root, n.nspname, c.relname, c.relkind, c.relpersistence, c.relreplident,
        coalesce(l.kind, CASE WHEN n.nspname IN (SELECT schema FROM listed WHERE name = '*') THEN 'local' END, 'undeclared') AS kind,
        quote_ident(a.attname) AS key, a.attnum
    FROM pg_class c
    JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid), c.oid)
    JOIN namespaces n ON n.oid = r.relnamespace
    LEFT JOIN listed l ON (l.schema, l.name) = (n.nspname, r.relname)
    LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = l.key AND a.attnum > 0
    WHERE c.relkind IN ('r', 'p', 'S') AND ('pg_class'::regclass, r.oid) NOT IN (SELECT * FROM extension_members)
), sequence_columns AS (
    -- The columns that own a sequence, or whose default uses one.
    SELECT seqrelid, adrelid AS relation, adnum AS attnum
    FROM pg_attrdef a
    JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = a.oid AND refclassid = 'pg_class'::regclass
    JOIN pg_sequence ON seqrelid = refobjid
    UNION
    SELECT seqrelid, refobjid, refobjsubid
    FROM pg_sequence JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i')
), shared_sequences AS (
    -- The values of these sequences may reach another cell. That includes those that only the application calls.
    SELECT s.*, name FROM pg_sequence s JOIN relations ON oid = seqrelid
    WHERE coalesce((SELECT bool_or(t.kind <> 'local') FROM sequence_columns u JOIN relations t ON t.oid = u.relation WHERE u.seqrelid = s.seqrelid),
        kind <> 'local')
)
