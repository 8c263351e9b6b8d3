package postgresql

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/pgroles"
)

// copyRoles runs at the cutover, so that it includes the changes that were made during the import.
func (c cutover) copyRoles(ctx context.Context) error {
	c.printf("Copying roles and settings.")
	info, err := c.source.info(ctx)
	if err != nil {
		return err
	}
	if err := c.target.createRoles(ctx, info.Roles); err != nil {
		return err
	}
	grants, err := psql.Column[string](ctx, c.source.db, pgroles.Grants)
	if err != nil {
		return err
	}
	if err := c.target.db.Exec(ctx, grants...); err != nil {
		return err
	}
	readable, err := psql.Value[bool](ctx, c.source.db, "SELECT has_table_privilege('pg_authid', 'SELECT')")
	if readable {
		_, err = c.target.db.Script(ctx, sql("passwords"))
	}
	return err
}

// copySettings only warns about a rejected setting, which may be specific to the source's version or reserved by the guard.
func (c cutover) copySettings(ctx context.Context) error {
	settings, err := psql.Column[pgroles.Setting](ctx, c.source.db, pgroles.Settings)
	if err != nil {
		return err
	}
	for _, s := range settings {
		if err := c.target.db.Exec(ctx, s.SQL()); sqlState(err) != "" {
			c.printf("Warning: %s was skipped, because %v.", s.Statement, err)
		} else if err != nil {
			return err
		}
	}
	return c.connectTarget(ctx) // The functions of materialized views may need the database's search_path.
}

// checkClients refuses a cutover that could not disconnect a current client, or that would lock it out.
func (c cutover) checkClients(ctx context.Context) error {
	const sessions = " FROM pg_stat_activity WHERE " + clients + " AND NOT starts_with(application_name, :'import')"
	problems, err := psql.Column[string](ctx, c.source.db, `SELECT format('role %I cannot terminate process %s of superuser %I on the source. Stop that client',
		current_user, pid, usename)`+sessions+" AND usesysid IN (SELECT oid FROM pg_roles WHERE rolsuper) AND current_setting('is_superuser') = 'off'")
	if err != nil {
		return err
	}
	connected, err := psql.Column[string](ctx, c.source.db, "SELECT DISTINCT usename"+sessions+" AND backend_type = 'client backend' AND client_addr IS NOT NULL")
	if err != nil {
		return err
	}
	passwordless, err := psql.Column[string](ctx, c.target.db, "SELECT rolname FROM pg_authid WHERE rolcanlogin AND rolpassword IS NULL AND rolname !~ '^tripod_'")
	if err != nil {
		return err
	}
	for _, role := range passwordless {
		if slices.Contains(connected, role) {
			problems = append(problems, fmt.Sprintf(`role %q is connected to the source, but has no password in the Dataset. Set one with \password in psql`, role))
		} else if role != "postgres" {
			c.printf("Warning: role %q has no password in the Dataset.", role)
		}
	}
	return workflow.Refusal("the cutover has not started", problems)
}
