-- Returns the statements that give role $1 the missing ones of the privileges $3 on the tables $2.
SELECT format('GRANT CONNECT ON DATABASE %I TO %I', current_database(), $1::name)
WHERE NOT has_database_privilege($1, current_database(), 'CONNECT')
UNION
SELECT format('GRANT USAGE ON SCHEMA %s TO %I', relnamespace::regnamespace, $1)
FROM pg_class WHERE oid = ANY ($2::oid[]) AND NOT has_schema_privilege($1, relnamespace, 'USAGE')
UNION
SELECT format('GRANT %s ON %s TO %I', privilege, relation::regclass, $1)
FROM unnest($2) AS relation, unnest($3::text[]) AS privilege WHERE NOT has_table_privilege($1, relation, privilege)
