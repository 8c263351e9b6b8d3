package scenario

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/deploy/mariadb"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

var feedFailovers = flag.Int("feed-failovers", 2, "number of failovers in S221")

const (
	feedNodePort = 30316
	// feedService lets the test's consumer enter through the remote cluster.
	feedService = `{apiVersion: v1, kind: Service, metadata: {namespace: pay, name: ledger-feed, labels: {tripod.dev/global-service: ledger-feed}},
  spec: {type: NodePort, ports: [{port: 3306, nodePort: %d}]}}`
)

// binlogConsumer reads the ledger's transfers from one address, and resumes after the last complete transaction.
type binlogConsumer struct {
	config replication.BinlogSyncerConfig

	mu        sync.Mutex
	position  mysql.GTIDSet
	transfers sets.Set[string]
	failure   error
}

func (c *binlogConsumer) read(ctx context.Context) error {
	syncer := replication.NewBinlogSyncer(c.config)
	defer syncer.Close()
	stream, err := syncer.StartSyncGTID(c.position.Clone())
	for pending := []string{}; err == nil; {
		var event *replication.BinlogEvent
		if event, err = stream.GetEvent(ctx); err != nil {
			break
		}
		c.mu.Lock()
		switch e := event.Event.(type) {
		case *replication.RowsEvent:
			if string(e.Table.Table) == "transfers" {
				// The number distinguishes a discarded transfer from the client's next attempt.
				pending = append(pending, fmt.Sprint(e.Rows[0][0], " ", e.Rows[0][1]))
			}
		case *replication.XIDEvent:
			c.transfers.Insert(pending...)
			c.position, c.failure, pending = e.GSet.Clone(), nil, nil
		}
		c.mu.Unlock()
	}
	return err
}

func (c *binlogConsumer) state() (transfers sets.Set[string], failure error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.transfers), c.failure
}

// feedLedger is the ledger on a database of the MySQL family. flavor is also the name of its client program.
type feedLedger struct {
	*Fleet
	flavor string
}

func (f feedLedger) asRoot(t *testing.T, center, sql string) string {
	return must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+center, "-n", "pay", "exec", "ledger-db-0", "--",
		f.flavor, "-uroot", "-S", "/var/lib/tripod-db/run/"+f.flavor+".sock", "--batch", "--raw", "--skip-column-names", "-e", sql))
}

// addChangeFeed follows the manual. port is the replicas' node port.
func (f *Fleet) addChangeFeed(t *testing.T, port string) {
	replace := []string{mariadb.Port, port}
	for i, c := range f.Lab.Centers() {
		replace = append(replace, fmt.Sprintf("192.0.2.%d,", i+1), c.Address.String()+",")
	}
	route := strings.NewReplacer(replace...).Replace(manual.Manifests(t, "change-feeds", "Create the address")[0])
	must(t)(f.Kubectl(t.Context(), strings.NewReader(route), "--context", "hub", "apply", "-f", "-"))
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "-n", "pay", "wait", "globalservice/ledger-feed", "--timeout=2m",
		`--for=jsonpath={.status.clusters[?(@.cluster=="`+remoteCenter+`")].proxy.readyPods}=2`))
}

func (f feedLedger) startConsumer(t *testing.T, primary string) *binlogConsumer {
	must(t)(f.Kubectl(t.Context(), strings.NewReader(fmt.Sprintf(feedService, feedNodePort)), "--context", "direct-"+remoteCenter, "apply", "-f", "-"))
	f.addChangeFeed(t, mariadb.Port)
	executed := map[string]string{mysql.MariaDBFlavor: "@@gtid_binlog_pos", mysql.MySQLFlavor: "@@gtid_executed"}[f.flavor]
	position, err := mysql.ParseGTIDSet(f.flavor, strings.TrimSpace(f.asRoot(t, primary,
		"CREATE USER IF NOT EXISTS cdc IDENTIFIED BY 'cdc'; GRANT REPLICATION SLAVE ON *.* TO cdc; SELECT "+executed)))
	noError(t, err)
	c := &binlogConsumer{position: position, transfers: sets.New[string](), config: replication.BinlogSyncerConfig{
		ServerID: 4711, Flavor: f.flavor, Host: f.address(remoteCenter), Port: feedNodePort, User: "cdc", Password: "cdc",
		TLSConfig: &tls.Config{InsecureSkipVerify: true}, DisableRetrySync: true, Logger: slog.New(slog.DiscardHandler),
	}}
	go wait.UntilWithContext(t.Context(), func(ctx context.Context) {
		err := c.read(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failure = err
	}, 200*time.Millisecond)
	return c
}

func (f feedLedger) awaitEvents(t *testing.T, c *binlogConsumer) {
	before, _ := c.state()
	noError(t, f.await(t.Context(), 3*time.Minute, "the consumer receives transfers", func(context.Context) (string, error) {
		if now, failure := c.state(); len(now) < len(before)+20 {
			return fmt.Sprintf("it has %d, and its last error is %v", len(now), failure), nil
		}
		return "", nil
	}))
}

// awaitNoFormerSources waits until a lossless failover would not stop the feed.
func (f feedLedger) awaitNoFormerSources(t *testing.T) {
	noError(t, f.await(t.Context(), 2*time.Minute, "the feed has no former source", func(context.Context) (string, error) {
		return f.inPay(t, "get", "globalservice/ledger-feed", "-o", "jsonpath={.status.formerSources}"), nil
	}))
}

func TestS221AMariaDBChangeFeedSurvivesFailovers(t *testing.T) {
	feedLedger{mariadbFleet(t), mysql.MariaDBFlavor}.testChangeFeed(t)
}

func TestS221AMySQLChangeFeedSurvivesFailovers(t *testing.T) {
	feedLedger{mysqlFleet(t), mysql.MySQLFlavor}.testChangeFeed(t)
}

func (f feedLedger) testChangeFeed(t *testing.T) {
	t.Cleanup(func() { discardLab(t) }) // The last step leaves diverged replicas.
	f.holdFor(t, 1)
	primary, _, _ := f.pair(t)
	consumer := f.startConsumer(t, primary)
	// The subtest ends its clients' audit, which would count the pause before the next step as an outage.
	if t.Run("lossless", func(t *testing.T) { f.failOverUnder(t, consumer) }) {
		f.wantALossToStopTheFeed(t, consumer)
	}
}

func (f feedLedger) failOverUnder(t *testing.T, consumer *binlogConsumer) {
	primary, standby, _ := f.pair(t)
	b := mariadbBusiness(t, f.Fleet, false)
	for round := range *feedFailovers {
		f.awaitEvents(t, consumer)
		f.awaitNoFormerSources(t)
		noError(t, f.forgetLastFailure(t.Context(), "pay", "ledger-db"))
		failure := fault.Fault{Kind: fault.Stop, Center: primary, Process: f.flavor}
		if round%5 == 0 { // Power losses must be a minute apart, or the hub refuses automatic failovers.
			noError(t, f.AwaitNoLossBeside(t.Context(), primary))
			// The primary then has commits that the standby lacks, and can still reach the consumer.
			noError(t, f.LeadFrom(t.Context(), remoteCenter))
			f.inject(t, fault.Fault{Kind: fault.Cut, Center: primary, Peer: standby})
			failure = fault.Fault{Kind: fault.PowerOff, Center: primary}
		}
		f.inject(t, failure)
		f.awaitPrimary(t, standby, primary)
		f.rejoinsMySQL(t, primary, standby)
		primary, standby, _ = f.pair(t)
	}
	noError(t, b.Stop())
	f.compareFeed(t, b, consumer, primary)
}

func (f feedLedger) compareFeed(t *testing.T, b *Business, consumer *binlogConsumer, primary string) {
	rows := strings.Split(strings.TrimSpace(f.asRoot(t, primary, "SELECT concat(n, ' ', id) FROM ledger.transfers ORDER BY n")), "\n")
	noError(t, f.await(t.Context(), time.Minute, "the consumer has the last transfer", func(context.Context) (string, error) {
		if events, failure := consumer.state(); !events.Has(rows[len(rows)-1]) {
			return fmt.Sprint("its last error is ", failure), nil
		}
		return "", nil
	}))
	records, err := traffic.ReadJournals(b.ledger.Config().Dir)
	noError(t, err)
	records = slices.DeleteFunc(records, func(r traffic.Record) bool {
		return r.Event != traffic.Acknowledged || !strings.Contains(r.ID, b.ledger.Config().Run)
	})
	events, _ := consumer.state()
	missing := sets.New[string]()
	for _, r := range records {
		missing.Insert(r.ID)
	}
	for event := range events {
		_, id, _ := strings.Cut(event, " ")
		missing.Delete(id)
	}
	for name, wrong := range map[string]sets.Set[string]{"missing": missing, "phantom": events.Difference(sets.New(rows...))} {
		noError(t, emit(os.Stdout, report.Row{Bench: "feed/" + f.flavor + "/" + name, Ours: float64(len(wrong)), Unit: "events", Better: report.Lower,
			Rounds: *feedFailovers, Goal: new(0.0), Counts: map[string]int{"acknowledged": len(records)}}))
		if len(wrong) > 0 || len(records) == 0 {
			t.Errorf("of %d acknowledged transfers, the feed has these %s events: %v", len(records), name, sets.List(wrong))
		}
	}
}

func (f feedLedger) wantALossToStopTheFeed(t *testing.T, consumer *binlogConsumer) {
	primary, standby, _ := f.pair(t)
	f.acceptLossIn(t, remoteCenter, primary, standby)
	awaitReason := func(reason string) {
		f.inPay(t, "wait", "globalservice/ledger-feed", "--timeout=1m", `--for=jsonpath={.status.conditions[?(@.type=="Ready")].reason}=`+reason)
	}
	awaitReason(v1alpha1.ReasonFeedStopped)
	noError(t, f.Repair(t.Context()))
	f.rejoinsWithApproval(t, standby, 5*time.Minute)
	b := mariadbBusiness(t, f.Fleet, false)
	before, _ := consumer.state()
	noError(t, b.AwaitTransfers(t.Context(), 200, time.Minute))
	if events, failure := consumer.state(); failure == nil || len(events) != len(before) {
		t.Fatalf("after the loss, the consumer has received %d transfers, and has the error %v", len(events)-len(before), failure)
	}
	f.inPay(t, "patch", "globalservice/ledger-feed", "--type=merge", "-p",
		`{"spec":{"changeFeed":{"resumeAtEpoch":`+f.inPay(t, "get", "dataset/ledger-db", "-o", "jsonpath={.status.lastLoss.epoch}")+`}}}`)
	awaitReason("Routed")
	f.awaitEvents(t, consumer)
}

// acceptLossIn fails over to target while the primary's guard hangs. The standby loses power, because a member of
// MySQL's quorum that answers would make the failover lossless.
func (f feedLedger) acceptLossIn(t *testing.T, target, primary, standby string) {
	approver := f.people(t, "ann")[0]
	noError(t, f.LeadFrom(t.Context(), target))
	f.inject(t, fault.Fault{Kind: fault.Stop, Center: primary, Process: "guard"})
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: standby})
	run := f.order(t, "failover", application, "--to", target)
	f.comesTo(t, run, v1alpha1.RunAwaitingApproval)
	must(t)(f.Tripodctl(t.Context(), "approve", run, "--accept-loss", "unknown", "--kubeconfig", approver))
	f.comesTo(t, run, v1alpha1.RunFencing)
	f.inject(t, fault.Fault{Kind: fault.Cont, Center: primary, Process: "guard"})
	f.comesTo(t, run, v1alpha1.RunCompleted)
}
