-- Follows relations.sql, and returns a hash of each object's definition. VACUUM, REINDEX, TRUNCATE and temporary tables change no hash.
, schemas AS (SELECT * FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$|tripod_import_)')
SELECT json_object_agg(name, left(encode(sha256(textsend(definition)), 'hex'), 16)) FROM (
    SELECT name, ROW(relkind, relowner, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner)),
        relpersistence, relreplident, relrowsecurity, relforcerowsecurity, reloptions, pg_get_expr(relpartbound, r.oid),
        ARRAY(SELECT m.oid FROM pg_publication_rel m JOIN pg_publication p ON p.oid = prpubid WHERE prrelid = r.oid AND pubname = :'import'),
        ARRAY(SELECT ROW(attnum, attname, atttypid, atttypmod, attnotnull, attcollation, attidentity, attgenerated, attacl, pg_get_expr(adbin, adrelid))
            FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
        ARRAY(SELECT conname || pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = r.oid ORDER BY 1),
        ARRAY(SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = r.oid AND indisvalid ORDER BY 1),
        ARRAY(SELECT tgenabled::text || pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = r.oid AND NOT tgisinternal ORDER BY 1),
        ARRAY(SELECT pg_get_ruledef(oid) FROM pg_rewrite WHERE ev_class = r.oid ORDER BY 1),
        ARRAY(SELECT p::text FROM pg_policy p WHERE polrelid = r.oid ORDER BY 1),
        ARRAY(SELECT inhparent FROM pg_inherits WHERE inhrelid = r.oid ORDER BY 1),
        (SELECT s FROM pg_sequence s WHERE seqrelid = r.oid))::text
    FROM relations r
    UNION ALL
    SELECT 'function ' || oid::regprocedure, p::text FROM pg_proc p WHERE pronamespace IN (SELECT oid FROM schemas)
    UNION ALL
    SELECT 'type ' || oid::regtype, ROW(t, ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder),
        ARRAY(SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid = t.oid ORDER BY 1))::text
    FROM pg_type t WHERE typnamespace IN (SELECT oid FROM schemas) AND typrelid = 0 AND typarray <> 0
    UNION ALL SELECT format('schema %I', nspname), s::text FROM schemas s
    UNION ALL SELECT format('extension %I', extname), extversion FROM pg_extension
    UNION ALL SELECT format('publication %I', pubname), xmin::text FROM pg_publication WHERE pubname = :'import'
    UNION ALL
    SELECT 'an entry of ' || tableoid::regclass, string_agg(oid || ':' || xmin, ' ' ORDER BY oid) FROM (
        SELECT tableoid, oid, xmin FROM pg_cast
        UNION ALL SELECT tableoid, oid, xmin FROM pg_collation
        UNION ALL SELECT tableoid, oid, xmin FROM pg_default_acl
        UNION ALL SELECT tableoid, oid, xmin FROM pg_event_trigger
        UNION ALL SELECT tableoid, oid, xmin FROM pg_foreign_server
        UNION ALL SELECT tableoid, ftrelid, xmin FROM pg_foreign_table
        UNION ALL SELECT tableoid, oid, xmin FROM pg_opclass
        UNION ALL SELECT tableoid, oid, xmin FROM pg_operator
        UNION ALL SELECT tableoid, oid, xmin FROM pg_statistic_ext
        UNION ALL SELECT tableoid, oid, xmin FROM pg_ts_config
        UNION ALL SELECT tableoid, oid, xmin FROM pg_ts_dict
    ) others WHERE oid >= 16384 GROUP BY tableoid
) objects(name, definition)
