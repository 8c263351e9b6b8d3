package prober

import (
	"context"
	"math"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/freeport"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testSignIns needs a server on which the account web has the password "secret", and the account remote may connect
// only from another network.
func testSignIns(t *testing.T, address string) {
	server := &Server{Timeout: time.Minute, Passwords: t.TempDir()}
	for name, password := range map[string]string{"current": "secret", "stale": "outdated"} {
		check(t, os.Mkdir(filepath.Join(server.Passwords, name), 0o700))
		check(t, os.WriteFile(filepath.Join(server.Passwords, name, PasswordFile), []byte(password), 0o600))
	}
	for name, c := range map[string]struct {
		account       Account
		network, want string
	}{
		"the current password":      {Account{"current", "web", "app"}, "127.0.0.0/8", ""},
		"an outdated password":      {Account{"stale", "web", "app"}, "127.0.0.0/8", reasonSignInRejected},
		"an address without a rule": {Account{"current", "remote", "app"}, "127.0.0.0/8", reasonSignInRejected},
		"a missing database":        {Account{"current", "web", "none"}, "127.0.0.0/8", reasonSignInRejected},
		"a missing Secret":          {Account{"none", "web", "app"}, "127.0.0.0/8", reasonPasswordMissing},
		"a denied destination":      {Account{"current", "web", "app"}, "192.0.2.0/24", reasonDenied},
	} {
		request := Request{Allow: Rules{{Networks: []string{c.network}}}, Thresholds: v1alpha1.InspectionThresholds{LatencyMillis: math.MaxInt32}}
		r := server.run(t.Context(), request, Target{Probe: v1alpha1.InspectSignIn, Addresses: []string{address}, Account: &c.account})
		if r.Reason != c.want || (r.State == v1alpha1.InspectionPassed) != (c.want == "") || strings.Contains(r.Message, "outdated") {
			t.Errorf("%s: got %+v, want the reason %q", name, r, c.want)
		}
	}
}

func TestSignInToPostgreSQL(t *testing.T) {
	exhaustive.Only(t)
	s := celltest.Start(t)
	superuser, err := pgconn.Connect(t.Context(), s.SuperuserDSN())
	check(t, err)
	check(t, superuser.Exec(t.Context(), "CREATE ROLE web LOGIN PASSWORD 'secret'; CREATE ROLE remote LOGIN PASSWORD 'secret'").Close())
	check(t, superuser.Close(t.Context()))
	s.Stop()
	rules := "local all all trust\nhost all remote 192.0.2.0/24 scram-sha-256\nhost all web,app all scram-sha-256\n"
	check(t, os.WriteFile(s.Path("data/pg_hba.conf"), []byte(rules), 0o600))
	s.Run(celltest.GuardConfig)
	testSignIns(t, "postgresql://"+s.Address())
}

func TestSignInToMariaDB(t *testing.T) {
	exhaustive.Only(t)
	me, err := user.Current()
	check(t, err)
	data, setup, address := t.TempDir(), filepath.Join(t.TempDir(), "setup.sql"), freeport.Addresses(t, 1)[0]
	check(t, os.WriteFile(setup, []byte("CREATE DATABASE app;\nGRANT ALL ON app.* TO web IDENTIFIED BY 'secret';\n"+
		"GRANT ALL ON app.* TO remote@'192.0.2.%' IDENTIFIED BY 'secret';\n"), 0o600))
	options := []string{"--no-defaults", "--user=" + me.Username, "--datadir=" + data, "--innodb-log-file-size=8M"}
	if output, err := exec.CommandContext(t.Context(), "mariadb-install-db", append(options, "--skip-test-db")...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	host, port, _ := net.SplitHostPort(address)
	process := exec.CommandContext(t.Context(), "/usr/sbin/mariadbd",
		append(options, "--socket="+filepath.Join(data, "s"), "--bind-address="+host, "--port="+port, "--init-file="+setup, "--skip-name-resolve")...)
	check(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() })
	check(t, wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil, nil
	}))
	testSignIns(t, "mariadb://"+address)
}
