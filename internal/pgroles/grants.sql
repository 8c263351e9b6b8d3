-- Returns the statements that give the target the source's role attributes, memberships and database privileges.
SELECT statement FROM (
    SELECT 1, format('ALTER ROLE %I %sLOGIN %sINHERIT %sCREATEDB %sCREATEROLE %sBYPASSRLS CONNECTION LIMIT %s VALID UNTIL %L', rolname,
        CASE WHEN NOT rolcanlogin THEN 'NO' END, CASE WHEN NOT rolinherit THEN 'NO' END, CASE WHEN NOT rolcreatedb THEN 'NO' END,
        CASE WHEN NOT rolcreaterole THEN 'NO' END, CASE WHEN NOT rolbypassrls THEN 'NO' END, rolconnlimit, coalesce(rolvaliduntil, 'infinity'))
    FROM pg_roles WHERE rolname !~ '^(pg_|tripod_|postgres$)'
    UNION ALL
    -- Since PostgreSQL 16, a membership has more options, and a row for each grantor.
    SELECT 2, format('GRANT %s TO %s', roleid::regrole, member::regrole) || coalesce(
        ' WITH ADMIN ' || bool_or(admin_option) || ', INHERIT ' || bool_or((j->>'inherit_option')::boolean) || ', SET ' || bool_or((j->>'set_option')::boolean),
        CASE WHEN bool_or(admin_option) THEN ' WITH ADMIN OPTION' END, '')
    FROM pg_auth_members m, to_jsonb(m) j
    WHERE pg_get_userbyid(member) !~ '^(pg_|tripod_|postgres$)' AND pg_get_userbyid(roleid) !~ '^(pg_.*_server_|tripod_|postgres$)' GROUP BY roleid, member
    UNION ALL
    SELECT 3, format('REVOKE ALL ON DATABASE %I FROM PUBLIC', current_database())
    UNION ALL
    SELECT 4, format('GRANT %s ON DATABASE %I TO %s%s', privilege_type, datname, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
        CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END)
    FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE datname = current_database()
) statements(step, statement) ORDER BY step
