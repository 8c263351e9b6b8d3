-- The accounts as which stored objects run.
SELECT account, min(object) AS example FROM (
	SELECT definer, concat('view ', table_name) FROM information_schema.VIEWS WHERE table_schema = :database AND security_type = 'DEFINER'
	UNION ALL SELECT definer, concat('routine ', routine_name) FROM information_schema.ROUTINES WHERE routine_schema = :database AND security_type = 'DEFINER'
	UNION ALL SELECT definer, concat('trigger ', trigger_name) FROM information_schema.TRIGGERS WHERE trigger_schema = :database
	UNION ALL SELECT definer, concat('event ', event_name) FROM information_schema.EVENTS WHERE event_schema = :database
) objects (account, object) GROUP BY account
