-- Follows relations.sql.
SELECT format('wal_level is %s. Set it to logical, and restart the source', current_setting('wal_level')) WHERE current_setting('wal_level') <> 'logical'
UNION ALL
SELECT 'the database has large objects, which logical replication does not copy. Convert them to bytea' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
UNION ALL
SELECT format('role %I cannot close the database at the cutover. Run GRANT %s TO %1$I', current_user, needed)
FROM pg_database, unnest(ARRAY[datdba::regrole, 'pg_signal_backend', 'pg_read_all_stats']) needed
WHERE datname = current_database() AND NOT pg_has_role(needed, 'USAGE')
UNION ALL
SELECT format('role %I cannot use replication slots. Run ALTER ROLE %1$I REPLICATION, or grant it rds_replication on Amazon RDS', current_user)
WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = current_user AND (rolsuper OR rolreplication) OR rolname = 'rds_replication' AND pg_has_role(oid, 'USAGE'))
UNION ALL
SELECT format('role %I cannot read %s. Grant it SELECT, and USAGE on the schema', current_user, name) FROM relations
WHERE relkind IN ('r', 'p', 'S') AND NOT (has_table_privilege(oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE'))
UNION ALL
SELECT format('another import uses this database. Abort it, or drop the schema, the publication and the replication slot named %s', nspname)
FROM pg_namespace WHERE nspname ~ '^tripod_import_' AND nspname <> :'import'
UNION ALL
SELECT format('the import needs three more replication slots and walsenders. Raise %s', name) FROM (VALUES
    ('max_replication_slots', (SELECT count(*) FROM pg_replication_slots)), ('max_wal_senders', (SELECT count(*) FROM pg_stat_replication))) limits(name, used)
WHERE current_setting(name)::integer - used < 3 AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = :'import')
