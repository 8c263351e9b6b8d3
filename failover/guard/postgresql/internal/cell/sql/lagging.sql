-- Returns those of the replicas $1 that lack the WAL up to $2. A replica on an older timeline can report a position that it
-- never received from this primary, so the position must also have been sent.
SELECT replica FROM unnest($1::text[]) AS replica
WHERE NOT EXISTS (SELECT FROM pg_stat_replication
    WHERE application_name = replica AND usename <> 'tripod_move' AND state = 'streaming' AND sent_lsn >= $2::text::pg_lsn AND flush_lsn >= $2::pg_lsn)
