-- Returns the settings of the database and of the roles. The elements of search_path must be quoted separately.
SELECT json_build_object(
    'statement', format(CASE WHEN setrole = 0 THEN 'ALTER DATABASE %2$I' WHEN setdatabase = 0 THEN 'ALTER ROLE %1$s' ELSE 'ALTER ROLE %1$s IN DATABASE %2$I' END
        || ' SET %3$I', setrole::regrole, current_database(), name),
    'value', coalesce((SELECT string_agg(quote_literal(coalesce(replace(m[1], '""', '"'), lower(m[2]))), ', ')
        FROM regexp_matches(value, '"((?:[^"]|"")*)"|([^",\s]+)', 'g') m WHERE name = 'search_path'), quote_literal(value)))
FROM pg_db_role_setting, unnest(setconfig) setting, split_part(setting, '=', 1) name, substr(setting, length(name) + 2) value
WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
    AND pg_get_userbyid(setrole) !~ '^(pg_|tripod_|postgres$)' AND name !~ '_(tablespaces?|preload_libraries)$'
ORDER BY setdatabase
