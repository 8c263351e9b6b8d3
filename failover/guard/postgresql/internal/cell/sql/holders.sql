-- Returns the transactions that hold the advisory lock $1, or for 0 those that have run the ownership check. A transaction
-- keeps its virtual ID when it is prepared.
SELECT DISTINCT virtualtransaction, coalesce(pid, 0)
FROM pg_locks
WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND pid IS DISTINCT FROM pg_backend_pid()
    AND CASE $1::oid WHEN 0 THEN relation = 'tripod_cell.version'::regclass AND mode = 'RowExclusiveLock'
        ELSE locktype = 'advisory' AND classid = $1 AND objsubid = 2 END
ORDER BY 2
