SELECT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE table_schema = :database)
	OR EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE routine_schema = :database)
	OR EXISTS (SELECT 1 FROM information_schema.EVENTS WHERE event_schema = :database)
