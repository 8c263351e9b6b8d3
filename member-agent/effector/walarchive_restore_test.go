package effector_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/s3store"
)

func (a *walArchive) formPrimary(parameters map[string]string) {
	a.t.Helper()
	a.formAlone(parameters)
	a.rootDoes("north-1", "ledger", "SET ROLE ledger", "CREATE TABLE transfer (id int PRIMARY KEY)")
}

func TestWALArchiveEndsAnIntervalAtAMissingSegment(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1"), s3store.Start(t, "north", false))
	a.formPrimary(map[string]string{"autovacuum": "off"}) // An automatic ANALYZE is a transaction too.
	a.backUp("north-1")
	early := a.fillSegments("north-1", 7)
	a.insert("north-1", 1)
	missing := a.rootDoes("north-1", "postgres", "SELECT pg_walfile_name(pg_current_wal_lsn())")
	late := a.fillSegments("north-1", 2)
	a.ship("north-1")
	if listed := a.transactions(early, late); len(listed) != 11 {
		t.Errorf("%d transactions are listed between two commits that are 11 apart: %+v", len(listed), listed)
	}
	a.onlyInterval()

	must(t, a.stores[0].Delete(t.Context(), a.objects("", missing+"-*")[0]))
	catalog := a.catalog()
	if len(catalog.Intervals) != 1 || !strings.Contains(catalog.Intervals[0].Gap, missing) || !catalog.Intervals[0].Contains(early) || catalog.Intervals[0].Contains(late) {
		t.Fatalf("without %s, the catalog is %+v", missing, catalog)
	}
	a.restoresJournal(a.stores[0], catalog.Intervals[0].To)
	if a.prepareRestore(a.stores[0], archive.Target{Time: late}, false).start() == nil {
		t.Error("a time after the gap was restored")
	}

	a.backUp("north-1")
	a.fillSegments("north-1", 1)
	a.backUp("north-1")
	segments := len(a.objects("", "0000*.zst"))
	must(t, a.drivers["north-1"].Expire(t.Context(), a.stores[0], []string{catalog.Backups[0].Name}))
	if left := len(a.objects("pgbackrest/archive/", "0000*.zst")); left > segments-9 {
		t.Errorf("the expiry has left %d of %d segments", left, segments)
	}
	a.restoresJournal(a.stores[0], a.onlyInterval().From)

	must(t, a.stores[0].Delete(t.Context(), a.objects("", "backup.manifest")[0]))
	if backups := a.catalog().Backups; len(backups) != 1 {
		t.Errorf("a damaged backup is listed: %+v", backups)
	}
	a.backUp("north-1")

	// The wipe leaves one segment, as an upload does that ends just afterwards.
	survivor := a.objects("pgbackrest/archive/", "0000*.zst")[0]
	for _, name := range a.objects("", "*") {
		if name != survivor {
			must(t, a.stores[0].Delete(t.Context(), name))
		}
	}
	if catalog := a.catalog(); !catalog.NeedsBackup() || len(catalog.Backups) > 0 {
		t.Errorf("the wiped store has the catalog %+v", catalog)
	}
	a.backUp("north-1")
	a.restoresJournal(a.stores[0], a.onlyInterval().To)
}

func TestWALArchiveRestoresAsOfATimeBeforeEveryObjectWasDestroyed(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	server := s3store.Start(t, "north", true)
	a := newWALArchive(newFleet(t, "north-1").withoutRoot(), server)
	a.formPrimary(nil)
	a.backUp("north-1")
	a.fillSegments("north-1", 1)
	target := a.insert("north-1", 10)
	a.ship("north-1")
	intact, asOf := a.catalog(), a.stores[0]
	asOf.AsOf = time.Now()
	wait(t, time.Minute, "the store's next second", func() bool { return time.Since(asOf.AsOf) > time.Second })

	for _, name := range a.objects("", "*") {
		_, err := server.Client.PutObject(t.Context(), server.Store.Bucket, path.Join(asOf.Directory(), name), strings.NewReader("ransom"), 6, minio.PutObjectOptions{SendContentMd5: true})
		must(t, err)
		must(t, a.stores[0].Delete(t.Context(), name))
	}
	if catalog := a.catalog(); len(catalog.Intervals) > 0 {
		t.Errorf("the destroyed archive has the catalog %+v", catalog)
	}
	if catalog, err := a.drivers["north-1"].List(t.Context(), asOf); err != nil || len(catalog.Intervals) != 1 || catalog.Intervals[0] != intact.Intervals[0] {
		t.Errorf("the earlier catalog is %+v (%v), want %+v", catalog, err, intact)
	}
	a.restoresJournal(asOf, target)
}

// plainHTTP returns a store that reaches the server without TLS.
func plainHTTP(t *testing.T, store archive.Store) archive.Store {
	endpoint, err := url.Parse(store.Endpoint)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(store.CA))
	proxy := httputil.NewSingleHostReverseProxy(endpoint)
	proxy.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	store.Endpoint, store.CA = server.URL, ""
	return store
}

func TestWALArchiveRestoresExactlyItsTargetOrFails(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1"))
	store := plainHTTP(t, s3store.Start(t, "north", false).Store)
	store.Prefix = "a b/[global]#repo1-cipher-type=none"
	a.addStore(store)
	own := filepath.Join(a.dir, "own-archive")
	succeeds(t, exec.Command("install", "-d", "-o", "postgres", own))
	a.formPrimary(map[string]string{"archive_mode": "on", "archive_command": "cp %p " + own + "/%f", "max_prepared_transactions": "2", "timezone": "Asia/Shanghai",
		"autovacuum":  "off", // An automatic ANALYZE would be listed too.
		"pg_hba.conf": "hostssl all outsider all reject\nhostssl all all all scram-sha-256"})
	a.rootDoes("north-1", "postgres", "CREATE DATABASE reports", "ALTER SYSTEM SET archive_command = 'cp %p "+own+"/%f'")
	a.backUp("north-1")
	a.insert("north-1", 3)
	prepared := a.rootDoes("north-1", "ledger", "BEGIN", "CREATE TABLE two_phase ()", "SELECT pg_current_xact_id()", "PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'")
	aborted := a.rootDoes("north-1", "ledger", "BEGIN", "DROP TABLE transfer", "SELECT pg_current_xact_id()", "ROLLBACK")
	idle := time.Now()
	a.rootDoes("north-1", "postgres", "DROP DATABASE reports")
	a.ship("north-1")
	interval := a.onlyInterval()
	listed := a.transactions(a.journal[2].acknowledged, interval.To)
	if len(listed) != 2 || listed[0].ID != prepared {
		t.Fatalf("the transactions are %+v", listed)
	}
	wait(t, time.Minute, "the user's archive_command has run", func() bool { files, _ := os.ReadDir(own); return len(files) > 0 })

	for name, target := range map[string]archive.Target{"time": {Time: idle}, "transaction": {Time: listed[1].CommittedAt, BeforeTransaction: listed[1].ID}} {
		r := a.prepareRestore(a.stores[0], target, name == "time")
		must(t, r.start())
		r.rootDoes(restoredName, "reports", "CREATE TABLE written_later ()")
		r.stop()
		must(t, r.start())
		a.compareWithJournal(r, idle)
		if got := r.rootDoes(restoredName, "reports", "TABLE written_later", "SHOW archive_mode", "SHOW timezone",
			"SELECT auth_method FROM pg_hba_file_rules WHERE user_name = '{outsider}'"); got != "off\nAsia/Shanghai\nreject" {
			t.Errorf("after the restore to a %s and a restart, the database answers %q", name, got)
		}
		r.remove()
	}

	if a.prepareRestore(a.stores[0], archive.Target{Time: interval.To, BeforeTransaction: aborted}, false).start() == nil {
		t.Error("a restore stopped before a transaction that never committed")
	}
	r := a.prepareRestore(a.stores[0], archive.Target{Time: interval.To}, false)
	foreign := filepath.Join(r.request.Place.Volume, "data")
	must(t, os.WriteFile(foreign, nil, 0o644))
	if r.start() == nil {
		t.Fatal("a restore has used a volume with other data")
	}
	must(t, os.Remove(foreign))
	r.request.FetchOnly = true
	must(t, r.start())
	segments, _ := filepath.Glob(filepath.Join(foreign, "pg_wal", "0000*"))
	must(t, os.Remove(segments[len(segments)-1]))
	r.request.FetchOnly = false
	for range 2 {
		if r.start() == nil {
			t.Fatal("a recovery has succeeded without the WAL of its target")
		}
	}
}

func TestWALArchiveSlotsEndWithTheirStoreOrSidecar(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	a := newWALArchive(newFleet(t, "north-1"), s3store.Start(t, "north", false))
	a.formPrimary(nil)
	a.backUp("north-1")

	// An idle database switches its segment rarely.
	segment := func() string {
		return a.rootDoes("north-1", "postgres", "SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
	}
	first := segment()
	for range 170 {
		a.ship("north-1")
	}
	if now := segment(); now != first {
		t.Errorf("170 idle shipments have moved the WAL from %s to %s", first, now)
	}
	for range 20 {
		a.ship("north-1")
	}
	if parts := a.objects("tail/", "*"); segment() == first || len(parts) > 20 {
		t.Errorf("after 190 idle shipments, the store has %d parts", len(parts))
	}
	a.restoresJournal(a.stores[0], a.onlyInterval().To)

	must(t, a.drivers["north-1"].Retain(t.Context(), archive.Config{}))
	a.rootSees("north-1", archiveSlotCount, "0")
	a.ship("north-1")
	a.rootSees("north-1", archiveSlotCount, "1")
	status := a.volume("north-1", archive.StatusFile)
	succeeds(t, exec.Command("install", "-D", "/dev/null", status))
	must(t, os.Chtimes(status, time.Time{}, time.Now().Add(-2*time.Hour)))
	wait(t, 2*time.Minute, "the guard drops the slot", func() bool {
		slots, _ := filepath.Glob(a.volume("north-1", "data/pg_replslot/*"))
		return len(slots) == 0
	})
}
