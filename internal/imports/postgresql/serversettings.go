package postgresql

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// serverSetting is a default of the server that changes the meaning of clients' values, such as the time zone.
type serverSetting struct {
	Name, Value string
	// HiddenBy is the import's role if that has its own value, which hides the server's.
	HiddenBy string
}

// differentServerSettings returns the source's settings that the imported database must get, and the reasons why it cannot.
func (o *operation) differentServerSettings(ctx context.Context) (different []serverSetting, problems []string, _ error) {
	settings, err := psql.Column[serverSetting](ctx, o.source.db, sql("server_settings"))
	if err != nil {
		return nil, nil, err
	}
	defaults, err := psql.Column[serverSetting](ctx, o.target.admin, sql("server_settings"))
	if err != nil {
		return nil, nil, err
	}
	for _, s := range settings {
		var reason string
		switch {
		case s.HiddenBy != "":
			reason = "the same setting of role " + s.HiddenBy + " hides it"
		case s.Value == "localtime":
			reason = "its value localtime depends on the machine"
		case slices.Contains(defaults, s):
			continue
		case s.Name != "default_text_search_config": // That configuration may be part of the imported schema.
			err := o.target.admin.Exec(ctx, fmt.Sprintf("SELECT set_config(%s, %s, true)", sqlquote.PostgresLiteral(s.Name), sqlquote.PostgresLiteral(s.Value)))
			if sqlState(err) != "" {
				reason = "the Dataset rejects its value " + s.Value
			} else if err != nil {
				return nil, nil, err
			}
		}
		if different = append(different, s); reason != "" {
			problems = append(problems, fmt.Sprintf("the source's server setting %s cannot be imported, because %s. "+
				"On the source, run ALTER DATABASE ... SET %[1]s with the value that clients need", s.Name, reason))
		}
	}
	return different, problems, nil
}

// copyServerSettings stores the settings with the database, so they replicate and do not affect the Dataset's other databases.
func (c cutover) copyServerSettings(ctx context.Context) error {
	settings, problems, err := c.differentServerSettings(ctx)
	if err != nil {
		return err
	}
	if err := workflow.Refusal("the cutover has not started", problems); err != nil {
		return err
	}
	for _, s := range settings {
		if err := c.target.db.Exec(ctx, fmt.Sprintf(`ALTER DATABASE :"database" SET %s = %s`, s.Name, sqlquote.PostgresLiteral(s.Value))); err != nil {
			return err
		}
		c.printf("The database keeps the source's %s, which is %s.", s.Name, s.Value)
	}
	return nil
}
