package proxy

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/hubprocess"
)

// startPooledProxy runs HAProxy and PgBouncer as one unprivileged user, with the files of a pod. It trusts the servers' CAs.
func startPooledProxy(t *testing.T, targets Targets, servers ...*celltest.Server) haproxy {
	root, err := exec.Command("../../../../test/debian13/unpack.sh", "pgbouncer-image", "usr/sbin/pgbouncer").Output()
	must(t, err)
	ports, err := freeport.Find(4)
	must(t, err)
	directory, err := os.MkdirTemp("", "tripod-pooler-")
	must(t, errors.Join(err, os.Chmod(directory, 0o777)))
	t.Cleanup(func() { _ = os.RemoveAll(directory) })
	h := haproxy{directory: directory, health: freeport.Address(ports[2]), addresses: map[v1alpha1.ClusterServiceRole]string{primary: freeport.Address(ports[0])}}
	spec, layout := &v1alpha1.ServiceProxy{Port: int32(ports[0]), Pooler: &v1alpha1.ProxyPooler{PoolSize: 4}}, poolerLayout{directory, directory}
	files := layout.files(spec)
	files[poolerConfigFile] = strings.NewReplacer("listen_addr = *", "listen_addr = 127.0.0.1",
		fmt.Sprint("port=", poolerTargetPort(spec)), fmt.Sprint("port=", ports[3])).Replace(files[poolerConfigFile])
	certificate, err := os.ReadFile(servers[0].Path("data/tls.pem"))
	must(t, err)
	files["tls.crt"], files["tls.key"], files["userlist.txt"] = string(certificate), string(certificate), `"app" "secret"`+"\n"
	for _, server := range servers {
		files["database-ca.crt"] += server.CA()
	}
	files[annotationFile] = targets.String()
	for name, content := range files {
		h.write(t, name, content)
	}
	var env []string
	for _, v := range append(environment(spec, directory, false), layout.environment(spec)...) {
		env = append(env, v.Name+"="+v.Value)
	}
	env = append(env, "BIND_ADDRESS=127.0.0.1", fmt.Sprint("READ_PORT=", ports[1]), fmt.Sprint("HEALTH_PORT=", ports[2]), fmt.Sprint("POOLER_TARGET_PORT=", ports[3]))
	for _, command := range []*exec.Cmd{exec.Command("haproxy", "-db", "-f", filepath.Join(directory, pooledConfigFile)),
		exec.Command(strings.TrimSpace(string(root))+"/usr/sbin/pgbouncer", filepath.Join(directory, poolerConfigFile))} {
		command.Env, command.Stderr = env, t.Output()
		command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Credential: &syscall.Credential{Uid: haproxyUser, Gid: haproxyUser}}
		must(t, command.Start())
		t.Cleanup(func() { _, _ = command.Process.Kill(), command.Wait() })
	}
	return h
}

func TestAPoolerHoldsTransactionsWhileThePrimaryMoves(t *testing.T) {
	exhaustive.Only(t)
	ctx, old, next := t.Context(), celltest.Start(t), celltest.Start(t)
	to := func(s *celltest.Server) Targets { return Targets{primary: {netip.MustParseAddrPort(s.Address())}} }
	h := startPooledProxy(t, to(old), old, next)
	connect := func() (conn *pgx.Conn) {
		hubprocess.Eventually(t, time.Minute, "the pooler accepts a client", func(ctx context.Context) (err error) {
			conn, err = pgx.Connect(ctx, strings.Replace(h.dsn(primary), "app@", "app:secret@", 1))
			return err
		})
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		return conn
	}
	var port uint16
	serverPort := func(conn *pgx.Conn) error { return conn.QueryRow(ctx, "SELECT inet_server_port()").Scan(&port) } // pgx prepares it once
	waiting, slow := connect(), connect()
	must(t, serverPort(waiting))
	open, err := slow.Begin(ctx)
	must(t, err)
	pause := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return awaitPause(ctx, "proxy", h.health, "run-1")
	}

	h.write(t, annotationFile, annotation(to(old), "run-1"))
	if err := pause(time.Second); err == nil || !strings.HasSuffix(err.Error(), ": 1") {
		t.Fatalf("the pooler reports %v while one transaction is open", err)
	}
	must(t, errors.Join(open.Commit(ctx), pause(time.Minute)))
	held := make(chan error, 1)
	go func() { held <- serverPort(waiting) }()
	old.Stop()
	h.write(t, annotationFile, Targets{}.String()) // the pause has ended, but the pod knows no primary yet
	hubprocess.Eventually(t, time.Minute, "the pod has read its annotation", func(ctx context.Context) error {
		if state, err := readPause(ctx, h.health); err != nil || state != (pauseState{}) {
			return errors.Join(err, fmt.Errorf("its state is %+v", state))
		}
		return nil
	})
	h.write(t, annotationFile, to(next).String())
	if must(t, <-held); port != to(next)[primary][0].Port() {
		t.Errorf("the held statement ran on port %d", port)
	}
}
