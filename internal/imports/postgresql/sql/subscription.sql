-- idleCopySlots are the source's slots for the tables that are copied, must still catch up, and have no worker.
SELECT json_build_object(
    'enabled', subenabled,
    'tables', count(*) FILTER (WHERE NOT marker),
    'copied', count(*) FILTER (WHERE NOT marker AND srsubstate = 'r'),
    'ready', bool_and(srsubstate = 'r'),
    'errors', (SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats WHERE subid = s.oid),
    'idleCopySlots', array_agg(format('pg_%s_sync_%s_%s', s.oid, srrelid, system_identifier))
        FILTER (WHERE srsubstate = 'f' AND NOT EXISTS (SELECT FROM pg_stat_subscription w WHERE w.subid = s.oid AND w.relid = srrelid)))
FROM pg_subscription s JOIN pg_subscription_rel ON srsubid = s.oid, pg_control_system(), LATERAL (SELECT srrelid = to_regclass(:'import' || '.marker')) m(marker)
WHERE subname = :'import' GROUP BY s.oid, subenabled
