package cellbench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/cellapi"
	"tripod.dev/tripod/test/multikind/internal/cellload"
	"tripod.dev/tripod/test/multikind/lab"
)

// scriptName names the superuser, database, publication and subscription of the scripted moves.
const scriptName = "scripted"

// scriptedMove moves rows between the primaries of the northern cells, in databases that are not part of the KeySpace.
type scriptedMove struct{ source, target *pgxpool.Pool }

// script returns the clients' route to the source, and the function that switches them to the target.
type script func(context.Context) (send cellload.Sender, cutOver func() error, err error)

// compareWithScripts prints Tripod's row beside the result of each script.
func (b *bench) compareWithScripts(ctx context.Context, row report.Row) error {
	source, dropSource, err := b.createScriptDatabase(ctx, "ledger-a")
	if err != nil {
		return err
	}
	defer dropSource()
	target, dropTarget, err := b.createScriptDatabase(ctx, "ledger-b")
	if err != nil {
		return err
	}
	defer dropTarget()
	m := scriptedMove{source, target}
	_, err = source.Exec(ctx, fmt.Sprintf(`INSERT INTO accounts SELECT generate_series(0, %d - 1);
		CREATE PUBLICATION scripted FOR TABLE accounts WHERE (id %[2]s), entries WHERE (account %[2]s), inbox WHERE (account %[2]s)`,
		cellload.Accounts, fmt.Sprintf("%% %d < %d", cells.Slots, movingSlots)))
	if err != nil {
		return err
	}
	pooler := &pgBouncer{scriptedMove: m, fleet: b.fleet}
	defer pooler.stop(ctx)
	if err := pooler.start(ctx); err != nil {
		return fmt.Errorf("start PgBouncer: %w", err)
	}
	defer b.bank.Start(ctx, otherUsers).Stop()
	for name, s := range map[string]script{"forbid-sleep-switch script": m.forbidSleepSwitch, "PgBouncer 1.18 PAUSE script": pooler.pauseAndResume} {
		pauses := make([]time.Duration, b.Moves)
		for i := range pauses {
			if pauses[i], err = m.run(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		b.logf("pauses of the %s: %v", name, pauses)
		row.Peer, row.Theirs = name, cellload.Quantile(pauses, 0.95).Seconds()
		if err := b.print(row); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) createScriptDatabase(ctx context.Context, cell string) (pool *pgxpool.Pool, drop func(), err error) {
	const dropAll = "DROP DATABASE IF EXISTS scripted WITH (FORCE); DROP ROLE IF EXISTS scripted;"
	psql := func(statements string) error {
		_, err := b.fleet.Kubectl(ctx, strings.NewReader(statements), "--context", lab.DirectContext(homes[cell]), "-n", cells.Namespace,
			"exec", "-i", cell+"-db-0", "--", "psql", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-v", "ON_ERROR_STOP=1")
		return err
	}
	err = psql(dropAll + "CREATE ROLE scripted SUPERUSER LOGIN PASSWORD '" + cells.Password + "'; CREATE DATABASE scripted;\n\\c scripted\n" + cellapi.Schema)
	if err != nil {
		return nil, nil, err
	}
	err = b.bank.OnPrimary(ctx, cell, func(conn *pgx.Conn) (err error) {
		pool, err = pgxpool.New(ctx, connectionString(conn.Config().Host, conn.Config().Port, scriptName))
		return err
	})
	return pool, func() {
		pool.Close()
		if err := psql(dropAll); err != nil {
			b.logf("the scripts' database remains in %s: %v", cell, err)
		}
	}, err
}

func connectionString(host string, port uint16, database string) string {
	return fmt.Sprintf("host=%s port=%d dbname=%s user=%s password=%s", host, port, database, scriptName, cells.Password)
}

// run makes one move under load, and returns the clients' longest pause.
func (m scriptedMove) run(ctx context.Context, s script) (_ time.Duration, err error) {
	send, cutOver, err := s(ctx)
	if err != nil {
		return 0, err
	}
	users := movingUsers
	users.Send = send
	load := cellload.Start(ctx, users)
	defer load.Stop()
	_, err = m.target.Exec(ctx, `CREATE SUBSCRIPTION scripted CONNECTION '`+m.source.Config().ConnString()+`' PUBLICATION scripted`)
	if err != nil {
		return 0, err
	}
	defer func() {
		_, dropErr := m.target.Exec(ctx, `DROP SUBSCRIPTION scripted`)
		_, truncateErr := m.target.Exec(ctx, `TRUNCATE accounts, entries, inbox`)
		err = errors.Join(err, dropErr, truncateErr)
	}()
	if err := m.awaitTarget(ctx, 100*time.Millisecond, `SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel`); err != nil {
		return 0, fmt.Errorf("wait for the initial copy: %w", err)
	}
	start := time.Now()
	if err := cutOver(); err != nil {
		return 0, err
	}
	pause(ctx, time.Second)
	transfers := load.Stop()
	var ids []string
	for _, t := range transfers {
		ids = append(ids, t.ID)
	}
	if err := m.awaitTarget(ctx, time.Second, `SELECT array_agg(transfer) @> $1 FROM entries`, ids); err != nil {
		return 0, fmt.Errorf("the target lacks transfers (failed requests: %+v): %w", transfers.Failed(), err)
	}
	return transfers.LongestPause(start), nil
}

func (m scriptedMove) awaitTarget(ctx context.Context, interval time.Duration, condition string, arguments ...any) error {
	return wait.PollUntilContextTimeout(ctx, interval, 30*time.Second, true, func(ctx context.Context) (done bool, err error) {
		err = m.target.QueryRow(ctx, condition, arguments...).Scan(&done)
		return done, err
	})
}

func debit(ctx context.Context, database *pgxpool.Pool, t cellload.Transfer) (string, error) {
	_, err := database.Exec(ctx, `SELECT book($1, $2, $3)`, t.From, t.ID, -t.Amount)
	return "", err
}

// forbidSleepSwitch holds new writes for 3 s, and assumes that replication has caught up by then.
func (m scriptedMove) forbidSleepSwitch(ctx context.Context) (cellload.Sender, func() error, error) {
	var forbidden sync.Mutex
	owner := m.source
	send := func(ctx context.Context, t cellload.Transfer) (string, error) {
		forbidden.Lock()
		database := owner
		forbidden.Unlock()
		return debit(ctx, database, t)
	}
	return send, func() error {
		forbidden.Lock()
		defer forbidden.Unlock()
		pause(ctx, 3*time.Second)
		owner = m.target
		return nil
	}, nil
}
