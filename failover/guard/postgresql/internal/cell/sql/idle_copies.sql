-- Returns the source's replication slots for the tables of subscription $1 that are copied, must still catch up, and have no worker.
SELECT format('pg_%s_sync_%s_%s', s.oid, srrelid, system_identifier)
FROM pg_subscription s JOIN pg_subscription_rel ON srsubid = s.oid, pg_control_system()
WHERE subname = $1 AND srsubstate = 'f' AND NOT EXISTS (SELECT FROM pg_stat_subscription w WHERE w.subid = s.oid AND w.relid = srrelid)
