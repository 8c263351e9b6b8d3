package effector_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/freeport"
)

// plainPostgreSQL is a server without Tripod, which archives with pgBackRest as its user guide describes.
// It has the checksums, TLS, authentication, compression and encryption of a Dataset.
type plainPostgreSQL struct {
	t                   *testing.T
	dir, port, settings string
	environment         []string
}

func startPlainPostgreSQL(t *testing.T, programs string, store archive.Store, parameters map[string]string) *plainPostgreSQL {
	dir, err := os.MkdirTemp("", "tripod-peer-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	pgBackRest, err := pgBackRestDirectory()
	must(t, err)
	p := &plainPostgreSQL{t: t, dir: dir, environment: []string{"PATH=" + pgBackRest + ":" + programs + ":/usr/bin:/bin"}}
	for name, value := range map[string]string{"STANZA": "peer", "PG1_PATH": p.data(), "PG1_SOCKET_PATH": dir, "LOCK_PATH": dir, "SPOOL_PATH": dir,
		"LOG_LEVEL_FILE": "off", "REPO1_TYPE": "s3", "REPO1_PATH": "/peer", "REPO1_S3_ENDPOINT": store.Endpoint, "REPO1_S3_BUCKET": store.Bucket,
		"REPO1_S3_REGION": store.Region, "REPO1_S3_URI_STYLE": "path", "REPO1_S3_KEY": store.AccessKeyID, "REPO1_S3_KEY_SECRET": store.SecretAccessKey,
		"REPO1_STORAGE_CA_FILE": filepath.Join(dir, "store.crt"), "REPO1_CIPHER_TYPE": "aes-256-cbc", "REPO1_CIPHER_PASS": "peer", "REPO1_BUNDLE": "y",
		"COMPRESS_TYPE": "zst", "PROCESS_MAX": "2", "START_FAST": "y"} {
		p.environment = append(p.environment, "PGBACKREST_"+name+"="+value)
	}
	must(t, os.WriteFile(filepath.Join(dir, "store.crt"), []byte(store.CA), 0o644))
	ca := authority.New(t, "peer")
	ca.Write(t, dir, ca.Issue(t, "peer"))
	succeeds(t, exec.Command("chown", "-R", "postgres", dir))
	must(t, os.Chmod(filepath.Join(dir, "tls.key"), 0o600))
	p.run("initdb", "--data-checksums", "--auth-local=trust", "--auth-host=scram-sha-256", p.data())
	p.settings = fmt.Sprintf("-k %s -c ssl=on -c ssl_cert_file=%[1]s/tls.crt -c ssl_key_file=%[1]s/tls.key", dir)
	settings := p.settings
	for name, value := range parameters {
		settings += " -c " + name + "=" + value
	}
	// The archive starts after the tables are loaded, as the sidecar does.
	p.port = p.start(p.data(), settings+" -c archive_mode=on")
	t.Cleanup(func() { p.stop(p.data()) })
	p.sql("ALTER SYSTEM SET archive_command = 'true'", "SELECT pg_reload_conf()",
		"CREATE USER ledger PASSWORD $$"+passwords["client-password"]+"$$", "CREATE DATABASE ledger OWNER ledger")
	return p
}

func (p *plainPostgreSQL) data() string { return filepath.Join(p.dir, "data") }

func (p *plainPostgreSQL) url(port string) string {
	return ledgerURL("127.0.0.1:" + port)
}

func (p *plainPostgreSQL) run(argv ...string) {
	p.t.Helper()
	c := exec.Command("setpriv", append([]string{"--reuid=postgres", "--regid=postgres", "--clear-groups"}, argv...)...)
	c.Dir, c.Env = "/", p.environment
	succeeds(p.t, c)
}

func (p *plainPostgreSQL) sql(statements ...string) {
	p.t.Helper()
	argv := []string{"psql", "-X", "-v", "ON_ERROR_STOP=1", "-h", p.dir, "-p", p.port}
	for _, statement := range statements {
		argv = append(argv, "-c", statement)
	}
	p.run(argv...)
}

func (p *plainPostgreSQL) start(data, settings string) (port string) {
	_, port, _ = net.SplitHostPort(freeport.Addresses(p.t, 1)[0])
	if p.port == "" { // archive_command inherits the environment.
		p.environment = append(p.environment, "PGBACKREST_PG1_PORT="+port)
	}
	p.run("pg_ctl", "start", "--timeout=600", "-D", data, "-l", data+".log", "-o", settings+" -p "+port)
	return port
}

func (p *plainPostgreSQL) stop(data string) { p.run("pg_ctl", "stop", "-m", "immediate", "-D", data) }

func (p *plainPostgreSQL) startArchiving() {
	p.run("pgbackrest", "stanza-create")
	p.sql("ALTER SYSTEM SET archive_command = 'pgbackrest archive-push %p'", "SELECT pg_reload_conf()")
	p.run("pgbackrest", "backup", "--type=full")
}

// archiveAll returns when the store has a commit after the present moment, at which a recovery can stop.
func (p *plainPostgreSQL) archiveAll() {
	p.sql("SELECT pg_current_xact_id()")
	p.run("pgbackrest", "check")
}

// restore returns when the restored database accepts writes.
func (p *plainPostgreSQL) restore(target time.Time) (url string, remove func()) {
	data := filepath.Join(p.dir, "restored")
	p.run("pgbackrest", "restore", "--pg1-path="+data, "--type=time", "--target="+target.UTC().Format("2006-01-02 15:04:05.000000+00"),
		"--target-action=promote", "--archive-mode=off")
	url = p.url(p.start(data, p.settings))
	wait(p.t, 10*time.Minute, "the peer's restore accepts writes", func() bool {
		<-time.After(100 * time.Millisecond)
		conn, err := pgx.Connect(p.t.Context(), url+"&target_session_attrs=read-write")
		return err == nil && conn.Close(p.t.Context()) == nil
	})
	return url, func() {
		p.stop(data)
		must(p.t, os.RemoveAll(data))
	}
}
