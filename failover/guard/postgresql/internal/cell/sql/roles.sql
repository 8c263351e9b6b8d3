-- Returns the statements that create the application's missing roles with their passwords, and set the owner of the database.
SELECT format('DO %L', format('BEGIN IF to_regrole(%L) IS NULL THEN CREATE ROLE %I PASSWORD %L; END IF; END', quote_ident(rolname), rolname, rolpassword))
FROM pg_authid WHERE rolname !~ '^(pg_|tripod_|postgres$)'
UNION ALL
SELECT format('ALTER DATABASE %I OWNER TO %s', datname, datdba::regrole) FROM pg_database WHERE datname = current_database()
