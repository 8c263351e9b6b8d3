package mariadb

import (
	"context"
	"crypto/md5"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// mariadb-dump fails on a view that it cannot open: one that names a dropped column or a dropped
// definer, or one that calls a function with the permissions of its invoker. CREATE VIEW refuses
// the former as well. Replication keeps such views, and so does a clone: it creates a placeholder,
// and writes the source's definition into the placeholder's .frm file.

// view is a row of information_schema.VIEWS.
type view struct {
	database, name, definition, definer         string
	security, algorithm, checkOption, collation string
	updatable                                   bool
}

func (v view) quoted() string { return sqlquote.MySQLIdentifier(v.database, v.name) }

// undumpableViews lists the views that the source cannot open for this user, and those that use them.
func undumpableViews(ctx context.Context, source *server.Client) ([]view, error) {
	rows, err := source.Rows(ctx, `SELECT * FROM information_schema.VIEWS WHERE table_schema NOT IN ('mysql', 'sys')
		ORDER BY BINARY table_schema, BINARY table_name`)
	if err != nil {
		return nil, err
	}
	var found, others []view
	for _, row := range rows {
		v := view{database: row["TABLE_SCHEMA"], name: row["TABLE_NAME"], definition: row["VIEW_DEFINITION"], definer: row["DEFINER"],
			security: row["SECURITY_TYPE"], algorithm: row["ALGORITHM"], checkOption: row["CHECK_OPTION"], collation: row["COLLATION_CONNECTION"],
			updatable: row["IS_UPDATABLE"] == "YES"}
		switch _, err := source.Rows(ctx, "SHOW FIELDS FROM "+v.quoted()); {
		case err == nil:
			others = append(others, v)
		case server.ErrorNumber(err) == 0:
			return nil, err
		case v.definition == "":
			return nil, fmt.Errorf("view %s cannot be cloned, because it cannot be opened and its definition cannot be read; drop the view: %w", v.quoted(), err)
		default:
			found = append(found, v)
		}
	}
	// MariaDB stores every name in a definition quoted and with its database.
	for i := 0; i < len(found); i++ {
		others = slices.DeleteFunc(others, func(v view) bool {
			uses := strings.Contains(v.definition, found[i].quoted())
			if uses {
				found = append(found, v)
			}
			return uses
		})
	}
	return found, nil
}

func (c clone) createViews(ctx context.Context, views []view) error {
	for _, v := range views {
		if err := c.createView(ctx, v); err != nil {
			return fmt.Errorf("cannot copy the view %s: %w", v.quoted(), err)
		}
	}
	return c.fresh.Exec(ctx, "FLUSH TABLES")
}

func (c clone) createView(ctx context.Context, v view) error {
	if err := c.fresh.Exec(ctx, "CREATE DEFINER = "+mysqlfamily.QuoteAccount(v.definer)+" VIEW "+v.quoted()+" AS SELECT 1"); err != nil {
		return err
	}
	file, err := c.fresh.Row(ctx, "SELECT BINARY CONVERT(? USING filename) AS directory, BINARY CONVERT(? USING filename) AS name", v.database, v.name)
	if err != nil {
		return err
	}
	path := c.Volume.Path(mysqlfamily.NewData, file["directory"], file["name"]+".frm")
	placeholder, err := nofollow.ReadFile(path)
	if err != nil {
		return err
	}
	return nofollow.WriteFile(path, []byte(v.rewrite(string(placeholder))), 0o600)
}

// frmEscape is how MariaDB writes a text into one line of a view's file (sql/parse_file.cc).
var frmEscape = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\x00", `\0`, "\x1a", `\z`, "'", `\'`)

// rewrite puts the view into the lines KEY=VALUE of a placeholder's file. The keys and their
// numbers are those of view_parameters in MariaDB's sql/sql_view.cc.
func (v view) rewrite(placeholder string) string {
	definition := frmEscape.Replace(v.definition)
	values := map[string]any{
		"query": definition, "source": definition, "view_body_utf8": definition, "md5": fmt.Sprintf("%x", md5.Sum([]byte(v.definition))),
		"algorithm":          map[string]int{"MERGE": 1, "TEMPTABLE": 2}[v.algorithm],
		"with_check_option":  map[string]int{"LOCAL": 1, "CASCADED": 2}[v.checkOption],
		"suid":               map[string]int{"DEFINER": 1}[v.security],
		"updatable":          map[bool]int{true: 1}[v.updatable],
		"connection_cl_name": v.collation,
	}
	lines := strings.Split(placeholder, "\n")
	for i, line := range lines {
		if key, _, _ := strings.Cut(line, "="); values[key] != nil {
			lines[i] = fmt.Sprintf("%s=%v", key, values[key])
		}
	}
	return strings.Join(lines, "\n")
}
