package mysql

import (
	"context"
	"strings"

	"tripod.dev/tripod/internal/mysql/server"
)

// reloadTLS makes the server read its certificate again. MySQL 8.4 validates that certificate against ssl_ca, which belongs to the
// user and is meant for clients. A failure is a warning at a start, but an error in a reload. MySQL reports it only if the certificate
// is otherwise usable, so forcing the reload then does not turn TLS off.
func reloadTLS(ctx context.Context, db *server.Client) error {
	const setupError = 3888
	err := db.Exec(ctx, "ALTER INSTANCE RELOAD TLS")
	if server.ErrorNumber(err) == setupError && strings.HasSuffix(err.Error(), "Invalid certificates") {
		return db.Exec(ctx, "ALTER INSTANCE RELOAD TLS NO ROLLBACK ON ERROR")
	}
	return err
}
