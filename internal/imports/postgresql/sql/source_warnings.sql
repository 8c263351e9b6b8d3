SELECT 'max_slot_wal_keep_size is not set on the source, so a stalled import can fill its disk with WAL' WHERE current_setting('max_slot_wal_keep_size') = '-1'
UNION ALL
SELECT format('replication slot %s is not imported, and its consumer is disconnected at the cutover', slot_name)
FROM pg_replication_slots WHERE database = current_database() AND slot_name !~ '^(tripod_import_|pg_[0-9]+_sync_)'
UNION ALL
SELECT format('publication %I is not imported', pubname) FROM pg_publication WHERE pubname <> :'import'
UNION ALL
SELECT format('subscription %I is not imported', subname) FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()
UNION ALL
SELECT format('role %I is imported without SUPERUSER, REPLICATION and membership in postgres', rolname) FROM pg_roles r
WHERE rolname !~ '^(pg_|tripod_|postgres$)' AND (rolsuper OR rolreplication OR pg_has_role(r.oid, to_regrole('postgres'), 'MEMBER'))
