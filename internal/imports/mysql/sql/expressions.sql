-- The expressions and bodies of the schema. A dump changes their spacing, their character set introducers and the encoding of their literals.
SELECT object, sha2(regexp_replace(definition, '_(utf8|latin)[a-z0-9]*|[^!-:<-~]+', ''), 256) AS definition FROM (
	SELECT CAST(concat('column ', table_name, '.', column_name) AS BINARY) AS object,
		CONVERT(IF(generation_expression = '', column_default, generation_expression) USING utf8mb4) COLLATE utf8mb4_bin AS definition
	FROM information_schema.COLUMNS JOIN information_schema.TABLES USING (table_schema, table_name)
	WHERE table_schema = :database AND table_type = 'BASE TABLE' AND (generation_expression <> '' OR extra LIKE '%DEFAULT_GENERATED%')
	UNION ALL SELECT concat('index ', table_name, '.', index_name), expression
	FROM information_schema.STATISTICS WHERE table_schema = :database AND expression IS NOT NULL
	UNION ALL SELECT concat('constraint ', constraint_name), check_clause FROM information_schema.CHECK_CONSTRAINTS WHERE constraint_schema = :database
	UNION ALL SELECT concat('view ', table_name), view_definition FROM information_schema.VIEWS WHERE table_schema = :database
	UNION ALL SELECT concat('trigger ', trigger_name), action_statement FROM information_schema.TRIGGERS WHERE trigger_schema = :database
	UNION ALL SELECT concat('event ', event_name), event_definition FROM information_schema.EVENTS WHERE event_schema = :database
) AS definitions
