package takeover

import "context"

// originalServer controls the database in a pod without the guard.
type originalServer interface {
	// PrepareShutdown flushes buffers while clients still write.
	PrepareShutdown(context.Context) error
	// Stop begins a shutdown that does not wait for clients.
	Stop(context.Context) error
	// FinishRollback removes what a failed guard has added. It fails until the server answers.
	FinishRollback(context.Context) error
}

func (t *examination) originalServer() originalServer {
	if t.layout.isMySQL() {
		return t.mysqlContainer()
	}
	return originalPostgreSQL(func(ctx context.Context, action string) error {
		_, err := t.script(ctx, t.Cluster, inside, t.layout.data, action)
		return err
	})
}

// originalPostgreSQL runs inside.sh.
type originalPostgreSQL func(ctx context.Context, action string) error

func (run originalPostgreSQL) PrepareShutdown(ctx context.Context) error {
	return run(ctx, "CHECKPOINT")
}
func (run originalPostgreSQL) Stop(ctx context.Context) error           { return run(ctx, "stop") }
func (run originalPostgreSQL) FinishRollback(ctx context.Context) error { return run(ctx, dropRoles) }
