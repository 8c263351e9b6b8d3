package cell_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

var benchRounds = flag.Int("cells.rounds", 0, "measure the cost of the ownership check in this many rounds, as `make bench-cell-check` does")

const benchTables = `
CREATE TABLE %[1]s_accounts (id bigint PRIMARY KEY, balance bigint NOT NULL DEFAULT 0) WITH (fillfactor = 80);
CREATE TABLE %[1]s_entries (account bigint, id bigserial, amount bigint NOT NULL, at timestamptz DEFAULT now(), PRIMARY KEY (account, id));
CREATE TABLE %[1]s_outbox (account bigint, id bigserial, payee bigint NOT NULL, amount bigint NOT NULL, PRIMARY KEY (account, id));
INSERT INTO %[1]s_accounts SELECT generate_series(1, 100000);
ANALYZE %[1]s_accounts;`

// transferScript is the payer's side of a transfer between cells.
const transferScript = `\set account random(1, 100000)
%[2]s
SELECT balance FROM %[1]s_accounts WHERE id = :account FOR UPDATE;
UPDATE %[1]s_accounts SET balance = balance - 5 WHERE id = :account;
INSERT INTO %[1]s_entries (account, amount) VALUES (:account, -5);
INSERT INTO %[1]s_outbox (account, payee, amount) VALUES (:account, 7, 5);
COMMIT;
`

// TestCostOfTheOwnershipCheck alternates short runs, so that a change of the machine's speed affects all variants.
func TestCostOfTheOwnershipCheck(t *testing.T) {
	if *benchRounds == 0 {
		t.Skip("`make bench-cell-check` runs it")
	}
	server := celltest.Start(t, "fsync = on")
	r := &rig{T: t, servers: map[string]*celltest.Server{"a": server}, Request: cellcommand.Request{KeySpace: "pay/accounts", Scheme: slots.Scheme{Slots: 1000}}}
	r.create(fmt.Sprintf(benchTables, "plain")+fmt.Sprintf(benchTables, "keyed"), "keyed_accounts/id", "keyed_entries/account", "keyed_outbox/account")
	const enter = "BEGIN;\nSELECT tripod.enter(:account::bigint);"
	variants := []struct{ name, script string }{
		{"unchecked", fmt.Sprintf(transferScript, "plain", "BEGIN;")},
		{"triggers", fmt.Sprintf(transferScript, "keyed", "BEGIN;")},
		{"triggers-and-enter", fmt.Sprintf(transferScript, "keyed", enter)},
		{"triggers-and-enter-batched", fmt.Sprintf(transferScript, "keyed", "\\startpipeline\n"+enter+"\n\\endpipeline")},
	}
	rates := make([][]float64, len(variants))
	for round := range *benchRounds {
		for i := range variants {
			i = (i + round) % len(variants)
			rates[i] = append(rates[i], pgbench(t, server, variants[i].script))
		}
	}
	t.Logf("transactions per second: %.0f", rates)
	unchecked := stats.Mean(rates[0])
	for i := 1; i < len(variants); i++ {
		report.Row{Bench: "cells/ownership-check/" + variants[i].name, Ours: stats.Mean(rates[i]), Peer: "PostgreSQL without the check", Theirs: unchecked,
			Unit: "tx/s", Better: report.Higher, Rounds: *benchRounds, Goal: new(0.9 * unchecked)}.Print(os.Stdout)
	}
}

func pgbench(t *testing.T, server *celltest.Server, script string) float64 {
	command := exec.Command(celltest.Binary("pgbench"), "--no-vacuum", "--protocol=prepared", "--client=8", "--time=1", "--file=-", server.DSN())
	command.Stdin = strings.NewReader(script)
	out, err := command.CombinedOutput()
	found := regexp.MustCompile(`tps = ([0-9.]+)`).FindSubmatch(out)
	if err != nil || found == nil {
		t.Fatalf("pgbench: %v: %s", err, out)
	}
	rate, _ := strconv.ParseFloat(string(found[1]), 64)
	return rate
}
