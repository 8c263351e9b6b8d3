-- Returns what must be equal in all cells. $1 is a cellcommand.Layout. Column order and the names of constraints and indexes may differ.
WITH RECURSIVE {{relationsSQL}},
database AS (
    SELECT * FROM pg_database WHERE datname = current_database()
), shared AS (
    SELECT c.* FROM pg_class c WHERE oid IN (
        SELECT oid FROM relations WHERE kind IN ('keyed', 'reference') UNION ALL SELECT seqrelid FROM shared_sequences
        UNION ALL
        SELECT oid FROM pg_class WHERE relkind IN ('v', 'm', 'c') AND relnamespace IN (SELECT oid FROM namespaces)
            AND ('pg_class'::regclass, oid) NOT IN (SELECT * FROM extension_members))
), functions AS (
    SELECT * FROM pg_proc WHERE pronamespace IN (SELECT oid FROM namespaces) AND prokind <> 'a'
        AND ('pg_proc'::regclass, oid) NOT IN (SELECT * FROM extension_members)
), roles(oid) AS (
    SELECT refobjid FROM pg_shdepend, database d WHERE refclassid = 'pg_authid'::regclass AND (dbid = d.oid OR dbid = 0 AND objid = d.oid)
    UNION
    SELECT member FROM pg_auth_members JOIN roles ON roleid = roles.oid
), owned(object, owner, acl) AS (
    SELECT oid::regclass::text, relowner, relacl FROM shared
    UNION ALL SELECT format('%s.%I', attrelid::regclass, attname), relowner, attacl FROM shared JOIN pg_attribute ON attrelid = oid WHERE attacl <> '{}' AND NOT attisdropped
    UNION ALL SELECT 'function ' || oid::regprocedure, proowner, coalesce(proacl, acldefault('f', proowner)) FROM functions
    UNION ALL SELECT 'schema ' || oid::regnamespace, nspowner, nspacl FROM namespaces WHERE oid IN (SELECT relnamespace FROM shared)
    UNION ALL SELECT 'database', datdba, coalesce(datacl, acldefault('d', datdba)) FROM database
), lines(object, line) AS (
    SELECT oid::regclass::text, concat_ws(' ', 'column', quote_ident(attname), format_type(atttypid, atttypmod), CASE WHEN attnotnull THEN 'not null' END,
        'collate ' || nullif(nullif(attcollation, 0), 100)::regcollation, CASE WHEN attgenerated <> '' THEN 'generated' WHEN attidentity <> '' THEN 'identity' END,
        (SELECT 'default ' || pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE (adrelid, adnum) = (attrelid, attnum)))
    FROM shared JOIN pg_attribute ON attrelid = oid WHERE relkind IN ('r', 'p', 'c') AND NOT relispartition AND attnum > 0 AND NOT attisdropped
    UNION ALL
    SELECT oid::regclass::text, concat_ws(', ', 'partitioned by ' || pg_get_partkeydef(oid), 'partition ' || pg_get_expr(relpartbound, oid),
        'replica identity ' || relreplident::text, CASE WHEN relrowsecurity THEN 'row security' END, CASE WHEN relforcerowsecurity THEN 'forced' END)
    FROM shared WHERE relkind IN ('r', 'p')
    UNION ALL
    SELECT conrelid::regclass::text, 'constraint ' || pg_get_constraintdef(c.oid)
    FROM shared JOIN pg_constraint c ON conrelid = shared.oid WHERE contype IN ('c', 'f', 'p', 'u', 'x') AND conparentid = 0 AND conislocal
    UNION ALL
    SELECT indrelid::regclass::text, CASE WHEN indisreplident THEN 'replica identity' WHEN indisunique THEN 'unique index' ELSE 'index' END
        || substring(pg_get_indexdef(indexrelid) FROM ' USING .*')
    FROM shared JOIN pg_index ON indrelid = oid WHERE indisvalid AND (indisreplident OR NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = indexrelid))
    UNION ALL
    SELECT tgrelid::regclass::text, pg_get_triggerdef(t.oid) || CASE tgenabled WHEN 'D' THEN ' (disabled)' ELSE '' END
    FROM shared JOIN pg_trigger t ON tgrelid = shared.oid WHERE NOT tgisinternal AND tgparentid = 0 AND tgname !~ '^tripod_cell_'
    UNION ALL
    SELECT format('%I.%I', schemaname, tablename), concat_ws(' ', 'policy', quote_ident(policyname), permissive, cmd, roles, 'using ' || qual, 'check ' || with_check)
    FROM pg_policies WHERE format('%I.%I', schemaname, tablename) IN (SELECT oid::regclass::text FROM shared)
    UNION ALL
    SELECT ev_class::regclass::text, concat_ws(' ', 'rule', quote_ident(rulename), reloptions, 'with checksum', left(md5(pg_get_ruledef(r.oid)), 12))
    FROM shared JOIN pg_rewrite r ON ev_class = shared.oid
    UNION ALL
    SELECT name::text, 'increment ' || seqincrement FROM shared_sequences
    UNION ALL
    SELECT 'function ' || oid::regprocedure, 'checksum ' || left(md5(pg_get_functiondef(oid)), 12) FROM functions
    UNION ALL
    SELECT 'type ' || t.oid::regtype, concat_ws(' ', format_type(nullif(typbasetype, 0), typtypmod), CASE WHEN typnotnull THEN 'not null' END,
        (SELECT 'values ' || string_agg(quote_literal(enumlabel), ', ' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid),
        (SELECT string_agg(pg_get_constraintdef(oid), ' ' ORDER BY conname) FROM pg_constraint WHERE contypid = t.oid AND contype = 'c'))
    FROM pg_type t WHERE typtype IN ('d', 'e') AND typnamespace IN (SELECT oid FROM namespaces)
    UNION ALL
    SELECT object, 'owner ' || owner::regrole FROM owned
    UNION ALL
    SELECT object, format('grant %s to %s', privilege_type, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
    FROM owned, aclexplode(acl) WHERE grantee <> owner AND pg_get_userbyid(grantee) !~ '^tripod_'
    UNION ALL
    SELECT 'role ' || oid::regrole, concat_ws(' ', 'exists', CASE WHEN rolcanlogin THEN 'login' END, CASE WHEN rolbypassrls THEN 'bypassrls' END,
        (SELECT 'in ' || string_agg(DISTINCT roleid::regrole::text, ', ') FROM pg_auth_members WHERE member = r.oid AND roleid IN (SELECT oid FROM roles)
            AND pg_get_userbyid(roleid) !~ '^tripod_'))
    FROM pg_roles r WHERE oid IN (SELECT oid FROM roles) AND rolname !~ '^(pg_|tripod_|postgres$)'
    UNION ALL
    -- The value of a setting with a dot in its name may be a secret.
    SELECT coalesce('role ' || nullif(setrole, 0)::regrole, 'database'), 'setting ' || regexp_replace(setting, '^([^=]*[.][^=]*)=.*', '\1')
    FROM pg_db_role_setting, unnest(setconfig) AS setting
    WHERE setdatabase IN (0, (SELECT oid FROM database)) AND (setrole = 0 OR setrole IN (SELECT oid FROM roles))
        AND pg_get_userbyid(setrole) !~ '^(pg_|tripod_|postgres$)' AND setting !~ '^[^=]*_(tablespaces?|preload_libraries)='
    UNION ALL
    SELECT 'server', format('setting %s=%s', lower(name), setting) FROM pg_file_settings
    WHERE applied AND lower(name) IN ('timezone', 'datestyle', 'intervalstyle', 'lc_monetary', 'search_path', 'default_transaction_isolation')
    UNION ALL
    SELECT 'database', format('encoding %s, collation %s', pg_encoding_to_char(encoding), datcollate) FROM database
    UNION ALL
    SELECT 'database', 'extension ' || quote_ident(extname) FROM pg_extension
)
SELECT DISTINCT (object || ': ' || line) COLLATE "C" FROM lines ORDER BY 1
