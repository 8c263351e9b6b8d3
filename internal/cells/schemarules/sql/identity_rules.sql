-- Logical replication finds a row by its replica identity, and silently skips a change whose row it cannot find.
(WITH identities AS (
    SELECT k.*, primary_key.indexrelid AS primary_key, primary_key.columns AS primary_columns,
        CASE relreplident WHEN 'f' THEN '{*}' ELSE ARRAY(SELECT quote_ident(attname) FROM pg_attribute a
            WHERE attrelid = k.oid AND a.attnum = ANY (i.columns) ORDER BY attname) END AS identity,
        EXISTS (SELECT FROM pg_attribute a WHERE attrelid = k.oid AND attgenerated <> '' AND a.attnum = ANY (i.columns)) AS has_generated,
        -- PostgreSQL 18 refuses to update a published table whose replica identity has a column that it does not send.
        current_setting('server_version_num')::integer >= 180000
            AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = k.oid AND attgenerated <> '' AND NOT attisdropped) AS forbids_full,
        (SELECT min(quote_ident(attname)) FROM base_types WHERE relation = k.root
            AND typname = ANY ('{json,jsonpath,xml,point,line,lseg,box,path,polygon,circle}')) AS incomparable
    FROM keyed k
    LEFT JOIN indexes primary_key ON primary_key.indrelid = k.oid AND primary_key.indisprimary AND primary_key.indimmediate
    LEFT JOIN indexes i ON i.indrelid = k.oid AND i.indisvalid AND i.indimmediate
        AND CASE relreplident WHEN 'd' THEN i.indisprimary WHEN 'i' THEN i.indisreplident END
), problems AS (
    SELECT *, CASE
        WHEN NOT identity && ARRAY[key, '*'] THEN format('lacks key column %s, so logical replication cannot filter by it', key)
        WHEN has_generated OR relreplident = 'f' AND forbids_full THEN 'contains a generated column, which logical replication does not send'
        WHEN relreplident = 'f' AND primary_key IS NULL AND incomparable IS NOT NULL
            THEN format('contains column %s, whose values PostgreSQL cannot compare', incomparable)
    END AS problem
    FROM identities WHERE oid = root
)
SELECT 6, 'ReplicaIdentity', format('the replica identity of table %s %s', name, problem), CASE
    WHEN stored IS NOT NULL AND (primary_key IN (SELECT indexrelid FROM conflicting_indexes) OR attnum = ANY (primary_columns))
        THEN format('ALTER TABLE %s REPLICA IDENTITY DEFAULT;', name)
    WHEN NOT forbids_full AND CASE WHEN primary_key IS NULL THEN incomparable IS NULL ELSE relkind = 'p' END
        THEN format('ALTER TABLE %s REPLICA IDENTITY FULL;', name)
    WHEN NOT EXISTS (SELECT FROM indexes WHERE indrelid = p.oid AND indisprimary)
        THEN format('ALTER TABLE %s ADD row_id uuid DEFAULT gen_random_uuid(), ADD PRIMARY KEY (%s), REPLICA IDENTITY DEFAULT;',
            name, concat_ws(', ', key, 'row_id', partition_columns))
    WHEN relkind = 'r' AND stored IS NOT NULL
        THEN format(E'CREATE UNIQUE INDEX %I ON %s (%s, %s);\nALTER TABLE %2$s REPLICA IDENTITY USING INDEX %1$I;', left(relname, 54) || '_identity', name, key, stored)
    END
FROM problems p, LATERAL (
    SELECT CASE WHEN bool_and(attgenerated = '') THEN string_agg(quote_ident(attname), ', ' ORDER BY a.attnum) END
    FROM pg_attribute a WHERE attrelid = p.oid AND a.attnum = ANY (primary_columns)
) AS columns(stored), LATERAL (
    SELECT string_agg(DISTINCT quote_ident(attname), ', ')
    FROM keyed part JOIN pg_partitioned_table ON partrelid = part.oid JOIN pg_attribute a ON attrelid = partrelid AND a.attnum = ANY (partattrs)
    WHERE part.root = p.oid AND a.attnum <> part.attnum
) AS partitioning(partition_columns)
WHERE problem IS NOT NULL
UNION ALL
SELECT 7, 'ReplicaIdentity', format('partition %s has another replica identity than table %s, so logical replication can skip its changes', part.name, p.name),
    CASE p.relreplident WHEN 'd' THEN format('ALTER TABLE %s REPLICA IDENTITY DEFAULT;', part.name)
        ELSE format(E'ALTER TABLE %s REPLICA IDENTITY FULL;\nALTER TABLE %s REPLICA IDENTITY FULL;', p.name, part.name) END
FROM problems p JOIN identities part ON part.root = p.oid WHERE p.problem IS NULL AND part.relkind = 'r' AND part.identity <> p.identity)
