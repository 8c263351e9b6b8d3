-- The attributes of the schema that survive a dump unchanged, also from MySQL 8.0 to 8.4.
SELECT CAST('the default collation' AS BINARY) AS object, json_array(default_collation_name) AS definition
FROM information_schema.SCHEMATA WHERE schema_name = :database
UNION ALL SELECT concat('table ', table_name), json_array(table_type) FROM information_schema.TABLES WHERE table_schema = :database
UNION ALL SELECT concat('column ', table_name, '.', column_name),
	json_array(ordinal_position, data_type, is_nullable, character_maximum_length, numeric_scale, datetime_precision, collation_name,
		column_type LIKE '%unsigned%', IF(data_type IN ('enum', 'set'), column_type, NULL), extra, IF(extra LIKE '%DEFAULT_GENERATED%', NULL, hex(column_default)))
FROM information_schema.COLUMNS JOIN information_schema.TABLES USING (table_schema, table_name) WHERE table_schema = :database AND table_type = 'BASE TABLE'
UNION ALL SELECT concat('index ', table_name, '.', index_name), json_array(seq_in_index, column_name, non_unique)
FROM information_schema.STATISTICS WHERE table_schema = :database
UNION ALL SELECT concat('constraint ', table_name, '.', constraint_name), json_array(constraint_type, enforced)
FROM information_schema.TABLE_CONSTRAINTS WHERE table_schema = :database AND constraint_type = 'CHECK'
UNION ALL SELECT concat('constraint ', table_name, '.', constraint_name), json_array(ordinal_position, column_name, referenced_table_name, referenced_column_name)
FROM information_schema.KEY_COLUMN_USAGE WHERE table_schema = :database AND referenced_table_name IS NOT NULL
UNION ALL SELECT concat('constraint ', table_name, '.', constraint_name),
	json_array(replace(update_rule, 'NO ACTION', 'RESTRICT'), replace(delete_rule, 'NO ACTION', 'RESTRICT'))
FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE constraint_schema = :database
UNION ALL SELECT concat('trigger ', trigger_name), json_array(event_object_table, event_manipulation, action_timing)
FROM information_schema.TRIGGERS WHERE trigger_schema = :database
UNION ALL SELECT concat('routine ', routine_name), json_array(routine_type, sha2(routine_definition, 256))
FROM information_schema.ROUTINES WHERE routine_schema = :database
UNION ALL SELECT concat('event ', event_name), json_array(event_type) FROM information_schema.EVENTS WHERE event_schema = :database
