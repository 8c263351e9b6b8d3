-- Returns the server's defaults that decide how clients' values are read and written, unless the database overrides them.
-- reset_val ignores this session's own settings, but not those of its role.
WITH overrides AS (
    SELECT setrole, lower(split_part(setting, '=', 1)) AS name FROM pg_db_role_setting, unnest(setconfig) setting
    WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database())))
SELECT json_build_object('name', name, 'value', reset_val,
    'hiddenBy', (SELECT quote_ident(session_user) FROM overrides o WHERE o.name = lower(s.name) AND pg_get_userbyid(setrole) = session_user LIMIT 1))
FROM pg_settings s
WHERE name IN ('TimeZone', 'timezone_abbreviations', 'DateStyle', 'IntervalStyle', 'default_text_search_config')
    AND lower(name) NOT IN (SELECT name FROM overrides WHERE setrole = 0)
ORDER BY name
