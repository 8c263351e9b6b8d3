-- The stored generated columns and the indexes whose expression can depend on the session's time zone. The column "type" is
-- empty for an index, and otherwise the type to which the expression's result is converted.
WITH columns AS (SELECT * FROM information_schema.COLUMNS WHERE table_schema = :database)
SELECT tbl, name, type FROM (
	SELECT table_name, column_name, generation_expression, data_type = 'timestamp', CASE
		WHEN data_type IN ('date', 'year', 'float', 'double') THEN data_type
		WHEN data_type IN ('datetime', 'timestamp') THEN concat('datetime(', datetime_precision, ')')
		WHEN data_type = 'time' THEN concat('time(', datetime_precision, ')')
		WHEN numeric_scale IS NOT NULL THEN concat('decimal(65, ', numeric_scale, ')')
		ELSE 'other' END
	FROM columns WHERE extra LIKE '%STORED GENERATED%'
	UNION ALL SELECT table_name, index_name, ifnull(expression, generation_expression), data_type = 'timestamp', ''
	FROM information_schema.STATISTICS LEFT JOIN columns USING (table_schema, table_name, column_name)
	WHERE table_schema = :database AND (expression IS NOT NULL OR extra LIKE '%VIRTUAL GENERATED%')
) expressions (tbl, name, expression, is_timestamp, type)
WHERE is_timestamp OR expression LIKE '%unix%time%' OR EXISTS (SELECT 1 FROM columns c WHERE c.table_name = tbl AND c.data_type = 'timestamp'
	AND (locate(CAST(concat('`', c.column_name, '`') AS BINARY), CAST(expression AS BINARY)) OR c.column_name NOT REGEXP '^[0-9A-Za-z_]+$'))
GROUP BY tbl, name, type
