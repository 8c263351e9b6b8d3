package effector_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/mysqlsurvey"
	"tripod.dev/tripod/internal/mysql/server"
)

const originalRootPassword = `r00t "$ecret`

// imageLayout describes a MySQL or MariaDB that runs without Tripod.
type imageLayout struct {
	// image is official or bitnami, and directory is the data directory relative to the volume.
	image, directory string
	// myCnf holds the user's options. DATA stands for the data directory.
	myCnf string
}

// takeoverRig is a fleet whose guards have not started yet.
type takeoverRig struct {
	*mariadbs
	imageLayout
}

func newTakeoverRig(t *testing.T, driver string, layout imageLayout) takeoverRig {
	programs := *mysqlPrograms
	if driver == server.Name {
		beyondCI(t)
		programs = *mariadbPrograms
	} else if programs == "" {
		t.Skip("`make test-mysql` runs it")
	}
	f := takeoverRig{&mariadbs{fleet: newFleet(t, "north-1", "north-2"), programs: programs}, layout}
	f.commit(func() { f.driver = driver })
	for _, center := range f.centers {
		center.env = []string{"TZ=Asia/Shanghai"}
	}
	return f
}

// originalContainer is the image's entrypoint in a PID namespace of its own.
type originalContainer struct {
	*exec.Cmd
	exited chan struct{}
	root   *server.Client
}

func (f takeoverRig) launchOriginal(name string) *originalContainer {
	t, center, data := f.t, f.centers[name], f.volume(name, f.directory)
	_, port, _ := net.SplitHostPort(center.address)
	myCnf, passwordFile := filepath.Join(center.dir, "user.cnf"), filepath.Join(center.dir, "root-password")
	must(t, os.WriteFile(myCnf, []byte("[mysqld]\nbind-address=127.0.0.1\nloose-mysqlx=OFF\n"+strings.ReplaceAll(f.myCnf, "DATA", data)+"\n"), 0o644))
	must(t, os.WriteFile(passwordFile, []byte(originalRootPassword), 0o600))
	password := "_ROOT_PASSWORD=" + originalRootPassword
	if f.image == "bitnami" {
		password = "_ROOT_PASSWORD_FILE=" + passwordFile
	}
	c := &originalContainer{exited: make(chan struct{}),
		root: f.open(server.Login{Address: filepath.Join(center.dir, "run", "mysqld.sock"), Local: true, User: "root", Password: originalRootPassword, Logged: true}),
		Cmd: exec.Command("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "../../test/mysql/entrypoint.sh", f.image, f.driver,
			"--port="+port, "--wait-timeout", "4321")}
	if f.driver == server.Name { // an unpacked Debian package would report /usr
		c.Args = append(c.Args, "--basedir="+f.programs)
	}
	c.Env = append([]string{fmt.Sprintf("PATH=%s/sbin:%[1]s/bin:/usr/bin", f.programs), "DATA=" + data, "RUN=" + filepath.Join(center.dir, "run"), "MY_CNF=" + myCnf,
		strings.ToUpper(f.driver) + password, "MYSQL_DATABASE=ledger", "MYSQL_USER=ledger", "MYSQL_PASSWORD=" + passwords["client-password"]}, center.env...)
	c.Env = append(c.Env, "TMPDIR="+filepath.Join(center.dir, "run")) // a server that starts deletes every temporary table in it
	log, err := os.OpenFile(filepath.Join(center.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(t, err)
	defer log.Close()
	c.Stderr = log
	must(t, c.Start())
	go func() { _ = c.Wait(); close(c.exited) }()
	t.Cleanup(c.kill)
	return c
}

// serves waits until the server answers or has exited.
func (c *originalContainer) serves(t *testing.T) bool {
	wait(t, 3*time.Minute, "the original server answers or exits", func() bool { return c.hasExited() || c.root.Exec(t.Context(), "DO 1") == nil })
	return !c.hasExited()
}

func (f takeoverRig) startOriginal(name string) *originalContainer {
	f.t.Helper()
	c := f.launchOriginal(name)
	if !c.serves(f.t) {
		f.t.Fatalf("the original server did not start:\n%s", f.guardLog(name))
	}
	return c
}

func (c *originalContainer) hasExited() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

func (c *originalContainer) kill() {
	if c.hasExited() {
		return
	}
	if processes := below(c.Process.Pid); len(processes) > 0 {
		_ = syscall.Kill(processes[0], syscall.SIGKILL)
	}
	<-c.exited
}

func (c *originalContainer) container() mysqlsurvey.Container {
	return func(ctx context.Context, command []string) ([]byte, error) {
		namespaces := fmt.Sprintf("/proc/%d/ns/", c.Process.Pid)
		enter := exec.CommandContext(ctx, "nsenter", append([]string{"--mount=" + namespaces + "mnt", "--pid=" + namespaces + "pid_for_children"}, command...)...)
		var stderr strings.Builder
		enter.Env, enter.Stderr = c.Env, &stderr
		out, err := enter.Output()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, &stderr)
		}
		return out, err
	}
}

// plan configures the guards from a survey, as tripodctl protect does.
func (f takeoverRig) plan(c *originalContainer) {
	f.t.Helper()
	s, err := c.container().Survey(f.t.Context())
	must(f.t, err)
	if len(s.Problems) > 0 {
		f.t.Fatalf("the takeover is refused: %q", s.Problems)
	}
	f.t.Logf("parameters: %q", s.Parameters)
	for name, center := range f.centers {
		center.flags = []string{"--driver=" + f.driver, "--programs=" + s.Programs, "--user=" + s.User, "--adopt=" + f.volume(name, f.directory), "--adopt-binlog=" + s.Binlog}
		must(f.t, os.RemoveAll(filepath.Join(center.dir, "secrets", "client-user")))
		must(f.t, os.RemoveAll(filepath.Join(center.dir, "secrets", "client-password")))
	}
	f.commit(func() { f.primary, f.epoch, f.syncSet, f.parameters = "north-1", 1, []string{"north-1"}, s.Parameters })
}

func (f takeoverRig) releaseCommand(name string) *exec.Cmd {
	return exec.Command("unshare", append([]string{"--pid", "--fork", "--kill-child", "--mount-proc", guardBinary, "release",
		"--volume", f.volume(name), fmt.Sprint("--epoch=", f.epoch)}, f.centers[name].flags...)...)
}

// plaintext runs a query as the application, over TCP without TLS.
func (f takeoverRig) plaintext(name, query string) string {
	f.t.Helper()
	host, port, _ := net.SplitHostPort(f.centers[name].address)
	noTLS := map[string][]string{"mysql": {"--ssl-mode=DISABLED", "--get-server-public-key"}, "mariadb": {"--skip-ssl"}}[f.driver]
	client := exec.Command(filepath.Join(f.programs, "bin", f.driver), append([]string{"--no-defaults", "-h", host, "-P", port, "-u", "ledger", "-NBe", query}, noTLS...)...)
	client.Env = []string{"MYSQL_PWD=" + passwords["client-password"]}
	return succeeds(f.t, client)
}

// requireReleased checks that a server has every acknowledged transfer, and nothing of Tripod's.
func (f takeoverRig) requireReleased(c *originalContainer) {
	f.t.Helper()
	left, err := c.root.Rows(f.t.Context(), `SELECT schema_name FROM information_schema.SCHEMATA WHERE schema_name REGEXP 'tripod|^run|^data'`)
	must(f.t, err)
	accounts, err := c.root.Rows(f.t.Context(), `SELECT user FROM mysql.user WHERE user LIKE 'tripod%'`)
	must(f.t, err)
	ids := strings.ReplaceAll(strings.Trim(fmt.Sprint(f.acknowledged()), "[]"), " ", ",")
	found, err := c.root.Row(f.t.Context(), "SELECT count(*) AS n FROM ledger.transfer WHERE id IN ("+ids+")")
	must(f.t, err)
	if len(left)+len(accounts) > 0 || found.Int("n") != int64(len(f.acknowledged())) {
		f.t.Fatalf("the server has %d of %d transfers, and Tripod has left %v %v", found.Int("n"), len(f.acknowledged()), left, accounts)
	}
	must(f.t, f.transfer(f.t.Context(), c.root, ""))
}
