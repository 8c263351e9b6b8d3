-- The columns that a dump copies.
SELECT c.table_name AS tbl, c.column_name AS name, c.data_type AS type
FROM information_schema.COLUMNS c JOIN information_schema.TABLES t USING (table_schema, table_name)
WHERE table_schema = :database AND t.table_type = 'BASE TABLE' AND c.generation_expression = ''
ORDER BY c.table_name, c.ordinal_position
