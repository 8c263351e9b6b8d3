package proxy

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/hubprocess"
)

var benchRounds = flag.Int("proxy.rounds", 0, "measure the proxy's throughput in this many rounds, as `make bench-proxy` does")

// peerConfig is HAProxy with default settings, as it usually runs in front of Patroni. Its health check connects to
// PostgreSQL, because no Patroni runs here.
const peerConfig = `defaults
  mode tcp
  timeout connect 4s
  timeout client 30m
  timeout server 30m
listen primary
  maxconn 100
  bind %s
  server a %s check inter 3s on-marked-down shutdown-sessions
`

// TestBenchThroughput alternates short runs, so that a change of the machine's speed affects all paths. Its query is
// trivial, which makes the proxy's share of the work as large as possible.
func TestBenchThroughput(t *testing.T) {
	if *benchRounds == 0 {
		t.Skip("`make bench-proxy` runs it")
	}
	server, peer := startPostgreSQL(t), freeport.Addresses(t, 1)[0]
	ours := startHAProxy(t, Targets{primary: server})
	ours.write(t, "peer.cfg", fmt.Sprintf(peerConfig, peer, server[0]))
	runHAProxy(t, filepath.Join(ours.directory, "peer.cfg"), nil)
	addresses := []string{ours.addresses[primary], peer, server[0].String()}
	for _, address := range addresses {
		hubprocess.Eventually(t, time.Minute, "pgbench connects to "+address, func(context.Context) error { _, err := pgbench(address); return err })
	}
	rates := make([][]float64, len(addresses))
	for round := range *benchRounds {
		for i := range addresses {
			i = (i + round) % len(addresses)
			rate, err := pgbench(addresses[i])
			must(t, err)
			rates[i] = append(rates[i], rate)
		}
	}
	t.Logf("queries per second: %.0f", rates)
	row := report.Row{Bench: "proxy/throughput", Ours: stats.Mean(rates[0]), Peer: "HAProxy with default settings", Theirs: stats.Mean(rates[1]),
		Unit: "queries/s", Better: report.Higher, Rounds: *benchRounds, Goal: new(stats.Mean(rates[1]))}
	must(t, row.Print(os.Stdout))
	row.Bench, row.Peer, row.Theirs, row.Goal = "proxy/throughput-beside-direct", "PostgreSQL without a proxy", stats.Mean(rates[2]), nil
	must(t, row.Print(os.Stdout))
}

func pgbench(address string) (float64, error) {
	command := exec.Command(celltest.Binary("pgbench"), "--no-vacuum", "--protocol=prepared", "--client=16", "--time=1", "--file=-",
		"postgres://app@"+address+"/app?sslmode=disable")
	command.Stdin = strings.NewReader("SELECT 1;")
	out, err := command.CombinedOutput()
	found := regexp.MustCompile(`tps = ([0-9.]+)`).FindSubmatch(out)
	if err != nil || found == nil {
		return 0, fmt.Errorf("pgbench printed %s: %w", out, err)
	}
	return strconv.ParseFloat(string(found[1]), 64)
}
