// Package mysqlsurvey examines a running MySQL or MariaDB for tripodctl protect. It finds what
// prevents a takeover, and derives the Dataset's parameters from the server's configuration.
package mysqlsurvey

import (
	"context"
	_ "embed"
	"math"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

//go:embed server.sh
var serverScript string

// flushTimeout limits how long a restart is postponed to flush the buffer pool.
const flushTimeout = time.Minute

// Container runs a command in the database's container, and returns its standard output.
type Container func(ctx context.Context, command []string) ([]byte, error)

func (c Container) run(ctx context.Context, arguments ...string) (string, error) {
	output, err := c(ctx, append([]string{"sh", "-c", serverScript, "sh"}, arguments...))
	return string(output), err
}

// rows maps the first column of a result to the rest of each row.
type rows map[string][]string

func (r rows) first(key string) string {
	if len(r[key]) == 0 {
		return ""
	}
	return r[key][0]
}

func (r rows) number(key string) int64 {
	n, _ := strconv.ParseInt(r.first(key), 10, 64)
	return n
}

var batchEscapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t")

func (c Container) query(ctx context.Context, statements string) (rows, error) {
	output, err := c.run(ctx, "sql", statements)
	result := rows{}
	for line := range strings.Lines(output) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		result[key] = append(result[key], batchEscapes.Replace(value))
	}
	return result, err
}

// PrepareShutdown flushes dirty pages while clients still write, so that the shutdown is short.
// It also makes commits durable, in case the server is killed. A restart resets these settings.
func (c Container) PrepareShutdown(ctx context.Context) error {
	const dirtyPages, negligible = "Innodb_buffer_pool_pages_dirty", 1000
	deadline := time.Now().Add(flushTimeout)
	ctx, cancel := context.WithTimeout(ctx, 2*flushTimeout)
	defer cancel()
	_, err := c.query(ctx, `SET GLOBAL innodb_flush_log_at_trx_commit = 1, GLOBAL sync_binlog = 1, GLOBAL innodb_fast_shutdown = 1,
		GLOBAL innodb_max_dirty_pages_pct = 0, GLOBAL innodb_io_capacity = @@innodb_io_capacity_max`)
	if err != nil {
		return err
	}
	previous := int64(math.MaxInt64)
	return wait.PollUntilContextCancel(ctx, 2*time.Second, true, func(ctx context.Context) (bool, error) {
		status, err := c.query(ctx, "SHOW GLOBAL STATUS LIKE '"+dirtyPages+"'")
		dirty := status.number(dirtyPages)
		done := dirty < negligible || dirty >= previous || time.Now().After(deadline)
		previous = dirty
		return done, err
	})
}

// Stop begins a clean shutdown. A shell that wraps the server may not forward the kubelet's signal.
func (c Container) Stop(ctx context.Context) error {
	_, err := c.run(ctx, "stop")
	return err
}

// FinishRollback fails until the original server answers. It drops the account that a failed guard may have left.
func (c Container) FinishRollback(ctx context.Context) error {
	_, err := c.query(ctx, "DROP USER IF EXISTS tripod_guard@localhost")
	if err != nil && strings.Contains(err.Error(), "Access denied") {
		return nil // the server answers, but the credentials in /tmp were deleted with the old pod
	}
	return err
}
