-- Returns the settings that prevent the server from being the source ($1) or the target of a move. A move needs one
-- replication stream for changes, and one for each table that is being copied.
SELECT format('wal_level is %s, but moving rows between cells requires "logical". Set the parameter in the Dataset and restart its databases',
    current_setting('wal_level'))
WHERE $1 AND current_setting('wal_level') <> 'logical'
UNION ALL
SELECT format('%s is %s, but moving rows between cells requires at least %s. Raise the parameter in the Dataset', name, current_setting(name), needed)
FROM (VALUES
    (true, 'max_replication_slots', 3 + (SELECT count(*) FROM pg_replication_slots)),
    (true, 'max_wal_senders', 3 + (SELECT count(*) FROM pg_stat_replication)),
    (false, 'max_replication_slots', 3 + (SELECT count(*) FROM pg_replication_origin)),
    (false, 'max_logical_replication_workers', 2 + (SELECT count(pid) FROM pg_stat_subscription WHERE NOT starts_with(subname, 'tripod_move_'))),
    (false, 'max_worker_processes', 3 + (SELECT count(pid) FROM pg_stat_subscription WHERE NOT starts_with(subname, 'tripod_move_'))),
    (false, 'max_sync_workers_per_subscription', 1)
) AS limits(on_source, name, needed)
WHERE on_source = $1 AND current_setting(name)::integer < needed
