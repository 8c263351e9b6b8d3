SELECT 1, 'UndeclaredTable', format('table %s is neither keyed, reference nor local. '
    'List it in the KeySpace''s spec.tables, spec.referenceTables or spec.localTables', name), NULL
FROM relations WHERE kind = 'undeclared' AND relkind <> 'S' AND oid = root
UNION ALL
SELECT 1, 'MissingTable', format('reference table %I.%I does not exist. Create the table or remove it from the KeySpace''s spec.referenceTables', schema, name), NULL
FROM listed l WHERE kind = 'reference' AND NOT EXISTS (SELECT FROM copied WHERE oid = root AND (nspname, relname) = (l.schema, l.name))
UNION ALL
SELECT 1, 'TableKind', format('reference table %s uses inheritance. A KeySpace supports only ordinary and partitioned tables', name), NULL
FROM copied WHERE kind = 'reference' AND oid = root AND relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE oid IN (inhrelid, inhparent))
UNION ALL
SELECT 2, 'KeyNull', format('key column %s of table %s allows nulls, but a row without a key belongs to no cell', key, name),
    format('ALTER TABLE %s ALTER %s SET NOT NULL;', name, key)
FROM keyed k JOIN pg_attribute a ON (attrelid, a.attnum) = (oid, k.attnum) WHERE oid = root AND NOT attnotnull
UNION ALL
SELECT 2, 'KeyGenerated', format('key column %s of table %s is generated, so logical replication cannot filter by it. The application must set it', key, name),
    format('ALTER TABLE %s ALTER %s DROP EXPRESSION;', name, key)
FROM keyed k JOIN pg_attribute a ON (attrelid, a.attnum) = (oid, k.attnum) WHERE oid = root AND attgenerated <> ''
UNION ALL
SELECT 2, 'Unlogged', format('table %s is unlogged, so it cannot be replicated', name), format('ALTER TABLE %s SET LOGGED;', name)
FROM copied WHERE relpersistence <> 'p'
UNION ALL
SELECT DISTINCT 2, 'LargeObject', format('column %I of table %s can refer to a large object, which would stay behind in its cell. Store the contents as bytea',
        attname, name),
    (SELECT format('ALTER TABLE %s ALTER %I TYPE bytea USING lo_get(%2$I);', name, a.attname)
        FROM pg_attribute a WHERE attrelid = relation AND a.attname = b.attname AND attndims = 0 AND format_type(atttypid, NULL) ~ '^oid$|(^|[.])lo$')
FROM base_types b JOIN copied ON oid = relation WHERE typname = 'oid'
UNION ALL
-- Some drivers store the OID of a large object in a text or integer column.
SELECT 3, 'LargeObject', 'the database has large objects, which would stay behind in this cell. Store their contents as bytea, and then unlink them', NULL
WHERE EXISTS (SELECT FROM pg_largeobject_metadata) AND NOT EXISTS (SELECT FROM base_types JOIN relations ON oid = relation WHERE typname = 'oid' AND kind = 'local')
UNION ALL
SELECT 2, 'ColumnType', format('column %I of table %s uses the type %I, which is not known to keep its meaning in another database', attname, name, typname),
    format('ALTER TABLE %s ALTER %I TYPE text;', name, attname)
FROM base_types JOIN copied ON oid = relation
WHERE typname <> ALL ('{oid,bool,int2,int4,int8,float4,float8,numeric,money,text,varchar,bpchar,char,name,bytea,bit,varbit,uuid,date,time,timetz,timestamp,
    timestamptz,interval,json,jsonb,jsonpath,xml,inet,cidr,macaddr,macaddr8,point,line,lseg,box,path,polygon,circle,tsvector,tsquery,citext,hstore,ltree}')
UNION ALL
SELECT 2, 'Trigger', format('trigger %I of table %s would fire for each row that Tripod copies or deletes', tgname, name),
    format('ALTER TABLE %s ENABLE TRIGGER %I;', name, tgname)
FROM copied JOIN pg_trigger ON tgrelid = copied.oid WHERE tgenabled IN ('A', 'R') AND tgname !~ '^tripod_cell_'
UNION ALL
SELECT 2, 'Trigger', format('rule %I of table %s would apply to the rows that Tripod copies or deletes', rulename, name),
    format('ALTER TABLE %s ENABLE RULE %I;', name, rulename)
FROM copied JOIN pg_rewrite ON ev_class = copied.oid WHERE ev_enabled IN ('A', 'R')
UNION ALL
SELECT 2, 'Subscription', format('subscription %I writes to table %s without Tripod''s checks. '
    'Subscribe a local table instead, and let the application route its rows', subname, name), NULL
FROM copied JOIN pg_subscription_rel ON srrelid = copied.oid JOIN pg_subscription s ON s.oid = srsubid WHERE subname !~ '^tripod_move_'
UNION ALL
SELECT 2, 'ReferenceKey', format('reference table %s has no primary key, by which its changes are copied', name), NULL
FROM copied WHERE kind = 'reference' AND oid = root AND NOT EXISTS (SELECT FROM indexes WHERE indrelid = oid AND indisprimary)
UNION ALL
SELECT 2, 'ReferenceSize', format('reference table %s has more than 256 MiB, but every change copies the whole table. Give the table a key instead',
    root::regclass), NULL
FROM copied JOIN pg_class USING (oid) WHERE kind = 'reference' GROUP BY root HAVING sum(relpages) * current_setting('block_size')::bigint > 256 << 20
