-- The columns that hold stored values. A dump omits the generated ones, and the load computes them again.
SELECT c.table_name AS tbl, c.column_name AS name, c.data_type AS type, c.generation_expression <> '' AS computed
FROM information_schema.COLUMNS c JOIN information_schema.TABLES t USING (table_schema, table_name)
WHERE table_schema = :database AND t.table_type = 'BASE TABLE' AND c.extra NOT LIKE '%VIRTUAL GENERATED%'
ORDER BY c.table_name, c.ordinal_position
