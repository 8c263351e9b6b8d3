-- The client sessions that hold a lock on an object of the database.
SELECT DISTINCT t.processlist_id FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id
WHERE l.object_schema = :database AND t.name = 'thread/sql/one_connection' AND t.processlist_id <> connection_id()
	AND t.processlist_user <> 'tripod_monitor'
