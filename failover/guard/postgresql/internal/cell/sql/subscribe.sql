-- The apply worker evaluates the constraints and index expressions of the tables' owners, so it must not be a superuser.
-- PostgreSQL 15 gives a subscription only to a superuser. No other transaction sees the role with that attribute.
GRANT INSERT ON tripod_cell.markers TO tripod_cell;
CREATE SUBSCRIPTION {{.Name}} CONNECTION {{literal .Connection}} PUBLICATION {{.Name}}
    WITH (create_slot = false, synchronous_commit = off{{if ge .Version 160000}}, run_as_owner = true, password_required = false{{end}});
ALTER ROLE tripod_cell SUPERUSER;
ALTER SUBSCRIPTION {{.Name}} OWNER TO tripod_cell;
ALTER ROLE tripod_cell NOSUPERUSER;
