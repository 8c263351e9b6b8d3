-- Describes the current database. The locale columns of pg_database differ between versions.
SELECT json_build_object(
    'version', current_setting('server_version_num')::integer / 10000,
    'owner', datdba::regrole::text,
    'encoding', pg_encoding_to_char(encoding),
    'connectionLimit', datconnlimit,
    'locale', format('LC_COLLATE %L LC_CTYPE %L', datcollate, datctype) || CASE j->>'datlocprovider'
        WHEN 'i' THEN format(' LOCALE_PROVIDER icu ICU_LOCALE %L', coalesce(j->>'datlocale', j->>'daticulocale'))
            || coalesce(' ICU_RULES ' || quote_literal(j->>'daticurules'), '')
        WHEN 'b' THEN format(' LOCALE_PROVIDER builtin BUILTIN_LOCALE %L', j->>'datlocale')
        ELSE ' LOCALE_PROVIDER libc' END,
    'libcLocales', ARRAY[datcollate, datctype],
    'extensions', ARRAY(SELECT extname FROM pg_extension),
    'roles', ARRAY(SELECT rolname FROM pg_roles WHERE rolname !~ '^pg_'))
FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()
