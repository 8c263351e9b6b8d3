-- The settings and objects of the source that prevent an import.
SELECT CAST('the source writes no binlog. Enable log_bin' AS BINARY) AS problem WHERE NOT @@log_bin
UNION ALL SELECT 'the source does not use GTIDs. Set enforce_gtid_consistency = ON and gtid_mode = ON' WHERE @@gtid_mode <> 'ON'
UNION ALL SELECT 'the source logs statements. Set binlog_format = ROW, and reconnect its clients' WHERE @@GLOBAL.binlog_format <> 'ROW'
UNION ALL SELECT 'the source has read_only = ON. Use the address of the primary' WHERE @@read_only
UNION ALL SELECT concat('the source has ', variable_name, ' = ', variable_value, ', so other servers accept writes too. Switch it to a single primary')
FROM performance_schema.global_variables WHERE (variable_name, variable_value) IN (('group_replication_single_primary_mode', 'OFF'), ('wsrep_on', 'ON'))
UNION ALL SELECT 'the source hides generated primary keys. Set show_gipk_in_create_table_and_information_schema = ON'
FROM performance_schema.global_variables WHERE variable_name = 'show_gipk_in_create_table_and_information_schema' AND variable_value = 'OFF'
UNION ALL SELECT concat('the source has no table in database ', :database, '. Check the name in --from')
WHERE NOT EXISTS (SELECT 1 FROM information_schema.TABLES WHERE table_schema = :database AND table_type = 'BASE TABLE')
UNION ALL SELECT concat('table ', table_name, ' uses the engine ', engine, '. Convert it with ALTER TABLE ... ENGINE = InnoDB')
FROM information_schema.TABLES WHERE table_schema = :database AND engine <> 'InnoDB'
UNION ALL SELECT concat('table ', table_name, ' is encrypted, and the Dataset has no keyring. Decrypt it with ALTER TABLE ... ENCRYPTION = ''N''')
FROM information_schema.TABLES WHERE table_schema = :database AND upper(create_options) LIKE '%ENCRYPTION=_Y_%'
UNION ALL SELECT concat('table ', table_name, ' has a foreign key to database ', unique_constraint_schema, '. Drop the constraint ', constraint_name)
FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE constraint_schema = :database AND unique_constraint_schema <> :database
