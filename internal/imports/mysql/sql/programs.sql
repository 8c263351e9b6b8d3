-- The stored objects that can refer to other objects.
SELECT 'View' AS kind, CAST(table_name AS BINARY) AS name FROM information_schema.VIEWS WHERE table_schema = :database
UNION ALL SELECT 'Trigger', trigger_name FROM information_schema.TRIGGERS WHERE trigger_schema = :database
UNION ALL SELECT IF(routine_type = 'FUNCTION', 'Function', 'Procedure'), routine_name FROM information_schema.ROUTINES WHERE routine_schema = :database
UNION ALL SELECT 'Event', event_name FROM information_schema.EVENTS WHERE event_schema = :database
