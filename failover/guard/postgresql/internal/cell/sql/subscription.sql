-- Returns the progress of subscription $1.
SELECT subconninfo,
    NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.oid AND srsubstate <> 'r'),
    EXISTS (SELECT FROM pg_stat_subscription w WHERE w.subid = s.oid AND relid IS NULL AND received_lsn IS NOT NULL),
    sync_error_count, apply_error_count,
    coalesce((SELECT remote_lsn::text FROM pg_replication_origin_status WHERE external_id = 'pg_' || s.oid), ''),
    (SELECT coalesce(sum(tuples_processed), 0)::bigint FROM pg_stat_progress_copy JOIN pg_stat_subscription w USING (pid) WHERE w.subid = s.oid)
FROM pg_subscription s JOIN pg_stat_subscription_stats ON subid = s.oid
WHERE s.subname = $1
