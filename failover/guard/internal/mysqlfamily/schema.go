package mysqlfamily

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// schema reaches every copy. Only mark is written through the log: the other tables are each
// copy's own.
var schema = []string{
	"CREATE DATABASE tripod",
	"CREATE TABLE tripod.mark (id int PRIMARY KEY, value char(36) NOT NULL)",
	"CREATE TABLE tripod.probe (cluster varchar(63) PRIMARY KEY, epoch bigint NOT NULL, at datetime(6) NOT NULL)",
	"CREATE TABLE tripod.awaited (id int PRIMARY KEY, cluster varchar(63) NOT NULL)",
	"CREATE TABLE tripod.standbys (cluster varchar(63) PRIMARY KEY, received bigint NOT NULL, at datetime(6) NOT NULL)",
}

// ReadCredentials returns the keys of the credentials Secret that CreateSchema needs.
func ReadCredentials(p *Place) (map[string]string, error) {
	secrets := map[string]string{}
	for _, name := range []string{"database", "client-user", "client-password", "monitor-password", "replication-password"} {
		var err error
		if secrets[name], err = p.Secret(name); err != nil {
			return nil, err
		}
	}
	return secrets, nil
}

// CreateSchema creates the accounts, the application's database and Tripod's tables, and then runs the extra statements.
func CreateSchema(ctx context.Context, login server.Login, secrets map[string]string, extra []string) error {
	db := server.Open(login)
	defer db.Close()
	for user, key := range map[string]string{secrets["client-user"]: "client-password", server.MonitorUser: "monitor-password",
		server.ReplicationUser: "replication-password"} {
		if err := db.Exec(ctx, "CREATE USER ? IDENTIFIED BY ?", user, secrets[key]); err != nil {
			return fmt.Errorf("cannot create the account %s: %w", user, err)
		}
	}
	database := sqlquote.MySQLIdentifier(secrets["database"])
	if err := db.All(ctx, slices.Concat([]string{"CREATE DATABASE " + database}, schema, extra)...); err != nil {
		return err
	}
	// In a grant, a database's name is a pattern.
	return db.Exec(ctx, "GRANT ALL ON "+strings.NewReplacer("_", `\_`, "%", `\%`).Replace(database)+".* TO "+sqlquote.MySQLIdentifier(secrets["client-user"]))
}
