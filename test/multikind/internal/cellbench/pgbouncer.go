package cellbench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/multikind/internal/cellload"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	poolerCenter = "north-1"
	poolerPort   = 16432

	poolerPod = `
apiVersion: v1
kind: Pod
metadata: {name: pgbouncer}
spec:
  hostNetwork: true
  containers:
  - name: pgbouncer
    image: tripod.dev/postgresql:15
    command: [pgbouncer, /etc/pgbouncer.ini]
    securityContext: {runAsUser: 999}
    volumeMounts: [{name: settings, mountPath: /etc/pgbouncer.ini}]
  volumes: [{name: settings, hostPath: {path: /tmp/pgbouncer.ini, type: File}}]
`
	poolerSettings = `[databases]
scripted = %s
[pgbouncer]
pool_mode = transaction
server_tls_sslmode = require
listen_addr = *
listen_port = %d
auth_type = any
admin_users = scripted
`
)

// pgBouncer runs on the source's node, and carries the connections of the moving slots.
type pgBouncer struct {
	scriptedMove
	fleet   *scenario.Fleet
	admin   *pgconn.PgConn
	clients *pgxpool.Pool
}

func (p *pgBouncer) kubectl(ctx context.Context, verb string) error {
	_, err := p.fleet.Kubectl(ctx, strings.NewReader(poolerPod), "--context", lab.DirectContext(poolerCenter), verb, "-f", "-")
	return err
}

func (p *pgBouncer) start(ctx context.Context) (err error) {
	if err := errors.Join(p.configure(p.source), p.kubectl(ctx, "apply")); err != nil {
		return err
	}
	host := p.source.Config().ConnConfig.Host
	timedOut := wait.PollUntilContextTimeout(ctx, time.Second, time.Minute, false, func(ctx context.Context) (bool, error) {
		p.admin, err = pgconn.Connect(ctx, connectionString(host, poolerPort, "pgbouncer"))
		return err == nil, nil
	})
	if timedOut != nil {
		return errors.Join(timedOut, err)
	}
	p.clients, err = pgxpool.New(ctx, connectionString(host, poolerPort, scriptName)+" default_query_exec_mode=exec")
	return err
}

func (p *pgBouncer) stop(ctx context.Context) {
	if p.clients != nil {
		p.clients.Close()
		_ = p.admin.Close(ctx)
	}
	_ = p.kubectl(ctx, "delete") // An idle pod does not disturb the other rows.
}

func (p *pgBouncer) configure(database *pgxpool.Pool) error {
	settings := fmt.Appendf(nil, poolerSettings, database.Config().ConnString(), poolerPort)
	return os.WriteFile(filepath.Join(p.fleet.Lab.Folder(poolerCenter), "tmp", "pgbouncer.ini"), settings, 0o644)
}

func (p *pgBouncer) pointAt(ctx context.Context, database *pgxpool.Pool) error {
	return errors.Join(p.configure(database), p.admin.Exec(ctx, "RELOAD").Close())
}

// pauseAndResume drains the open transactions, waits until a marker has reached the target's primary, and resumes there.
func (p *pgBouncer) pauseAndResume(ctx context.Context) (cellload.Sender, func() error, error) {
	send := func(ctx context.Context, t cellload.Transfer) (string, error) { return debit(ctx, p.clients, t) }
	return send, func() error {
		if err := p.admin.Exec(ctx, "PAUSE scripted").Close(); err != nil {
			return err
		}
		marker := cellload.Transfer{ID: rand.Text()}
		_, err := debit(ctx, p.source, marker)
		return errors.Join(err, p.awaitTarget(ctx, 2*time.Millisecond, `SELECT EXISTS (SELECT FROM inbox WHERE account = 0 AND transfer = $1)`, marker.ID),
			p.pointAt(ctx, p.target), p.admin.Exec(ctx, "RESUME scripted").Close())
	}, p.pointAt(ctx, p.source)
}
