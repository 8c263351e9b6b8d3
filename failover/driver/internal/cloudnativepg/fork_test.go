package cloudnativepg

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/exhaustive"
)

// instances runs plain PostgreSQL servers in place of the operator's pods. Each has its own loopback address, because the port is fixed.
type instances struct {
	t    *testing.T
	dir  string
	user *syscall.Credential
	// primary and replica are the addresses of the two Clusters.
	primary, replica string
}

func newInstances(t *testing.T) instances {
	dir, err := os.MkdirTemp("", "tripod-cnpg-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	subnet, ca := byte(1+rand.IntN(250)), authority.New(t, "orders")
	in := instances{t: t, dir: dir, primary: net.IPv4(127, 54, subnet, 1).String(), replica: net.IPv4(127, 54, subnet, 2).String()}
	ca.Write(t, dir, ca.Issue(t, "streaming_replica"))
	must(t, os.Chmod(filepath.Join(dir, "tls.key"), 0o600))
	if os.Geteuid() == 0 {
		account, err := user.Lookup("postgres")
		must(t, err)
		uid, err := strconv.Atoi(account.Uid)
		must(t, err)
		in.user = &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}
		must(t, exec.Command("chown", "-R", account.Uid, dir).Run())
	}
	return in
}

func (in instances) command(name string, arguments ...string) *exec.Cmd {
	c := exec.Command(celltest.Binary(name), arguments...)
	c.Dir, c.Env, c.SysProcAttr = in.dir, []string{"PGUSER=postgres"}, &syscall.SysProcAttr{Credential: in.user, Pdeathsig: syscall.SIGQUIT}
	return c
}

func (in instances) run(name string, arguments ...string) {
	in.t.Helper()
	if out, err := in.command(name, arguments...).CombinedOutput(); err != nil {
		in.t.Fatalf("%s: %v: %s", name, err, out)
	}
}

// start returns when the server accepts connections. stop ends it as a crash would.
func (in instances) start(data, host string) (stop func()) {
	server := in.command("postgres", "-D", data, "-h", host, "-k", "", "-F", "-l", "--wal_keep_size=1GB", "--wal_retrieve_retry_interval=100ms",
		"--ssl_cert_file=../tls.crt", "--ssl_key_file=../tls.key")
	must(in.t, server.Start())
	stop = func() { server.Process.Signal(syscall.SIGQUIT); server.Wait() }
	in.t.Cleanup(stop)
	in.await(data+" accepts connections", func() bool { return in.command("pg_isready", "-h", host).Run() == nil })
	return stop
}

func (in instances) await(what string, reached func() bool) {
	in.t.Helper()
	if err := wait.PollUntilContextTimeout(in.t.Context(), 50*time.Millisecond, time.Minute, true,
		func(context.Context) (bool, error) { return reached(), nil }); err != nil {
		in.t.Fatalf("%s: %v", what, err)
	}
}

// replicaDriver returns a driver whose Cluster has one instance at replicaHost, and follows the member south at primaryHost.
func (in instances) replicaDriver(replicaHost, primaryHost string) *Driver {
	cluster, secret := cnpg.New(orders.Namespace, orders.Name), map[string][]byte{}
	for _, name := range []string{"ca.crt", "tls.crt", "tls.key"} {
		var err error
		secret[name], err = os.ReadFile(filepath.Join(in.dir, name))
		must(in.t, err)
	}
	cluster.Set(orders.Cluster, "spec", "replica", "self")
	cluster.Set("orders-1", "status", "currentPrimary")
	cluster.Set("orders-1", "status", "targetPrimary")
	cluster.Set("certificates", "status", "certificates", "serverCASecret")
	cluster.Set("certificates", "status", "certificates", "replicationTLSSecret")
	cluster.SetExternal(cluster.NewExternal("south", primaryHost, strconv.Itoa(cnpg.Port)))
	cluster.Follow("south")
	core := fake.NewClientset(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: orders.Namespace, Name: "certificates"}, Data: secret},
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: orders.Namespace, Name: "orders-1"}, Status: corev1.PodStatus{PodIP: replicaHost}})
	objects := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), map[schema.GroupVersionResource]string{
		cnpg.GroupVersion.WithResource("backups"):                                      "BackupList",
		{Group: "snapshot.storage.k8s.io", Version: "v1", Resource: "volumesnapshots"}: "VolumeSnapshotList",
	}, cluster.Unstructured)
	return &Driver{api: &claims.Cluster{Core: core.CoreV1(), Objects: objects}, agentNamespace: "tripod-system", sources: newSourceCache()}
}

// replicate starts the primary "first" and an attached replica. The other clones do not run. crash stops the primary.
func (in instances) replicate(clones ...string) (crash func(), _ *Driver) {
	in.run("initdb", "--no-sync", "--auth=trust", "--username=postgres", "first")
	rules := "host all all 127.0.0.0/8 trust\nhost replication all 127.0.0.0/8 trust\n"
	must(in.t, os.WriteFile(filepath.Join(in.dir, "first", "pg_hba.conf"), []byte(rules), 0o600))
	crash = in.start("first", in.primary)
	in.run("psql", "-h", in.primary, "-c", `CREATE ROLE streaming_replica LOGIN REPLICATION;
		GRANT EXECUTE ON FUNCTION pg_ls_dir(text, bool, bool), pg_read_binary_file(text, bigint, bigint, bool) TO streaming_replica`)
	for _, data := range append([]string{"replica"}, clones...) {
		in.run("pg_basebackup", "--no-sync", "--checkpoint=fast", "--write-recovery-conf", "-D", data,
			"-d", fmt.Sprintf("host=%s user=streaming_replica application_name=%s", in.primary, orders.Cluster+cnpg.ApplicationSuffix))
	}
	in.start("replica", in.replica)
	d := in.replicaDriver(in.replica, in.primary)
	_, err := d.Resync(in.t.Context(), callAt(1), false)
	must(in.t, err)
	return crash, d
}

// The primary Cluster fails over to an instance that is behind the replica cluster, or that has all of its WAL.
func TestAReplicaThatForksInAFailoverBetweenInstancesIsReportedAndRecloned(t *testing.T) {
	exhaustive.Only(t)
	for _, forks := range []bool{true, false} {
		t.Run(fmt.Sprint("forks=", forks), func(t *testing.T) {
			in := newInstances(t)
			primary, replica := in.primary, in.replica
			crash, d := in.replicate("second")

			// The instance "second" does not receive this table.
			in.run("psql", "-h", primary, "-c", "CREATE TABLE earlier ()")
			in.await("the replica has the table", func() bool { return in.command("psql", "-h", replica, "-c", "TABLE earlier").Run() == nil })
			crash()
			promoted := map[bool]string{true: "second", false: "first"}[forks]
			must(t, os.WriteFile(filepath.Join(in.dir, promoted, "standby.signal"), nil, 0o644))
			in.start(promoted, primary)
			in.run("pg_ctl", "promote", "-D", promoted)
			in.run("psql", "-h", primary, "-c", "CREATE TABLE later AS SELECT generate_series(1, 1000)")
			if forks {
				in.requireReclone(d)
				return
			}
			in.await("the replica streams on the new timeline", func() bool {
				o := d.Observe(t.Context(), orders)
				return o.State == driver.StateStreaming && o.Position.Timeline == 2
			})
			_, err := d.Resync(t.Context(), callAt(1), false)
			must(t, err)
		})
	}
}

func (in instances) requireReclone(d *Driver) {
	t := in.t
	m, err := d.load(t.Context(), orders)
	must(t, err)
	in.await("the replica is reported as detached, although it has a WAL receiver", func() bool {
		before, _ := m.inspect(t.Context())
		o := d.Observe(t.Context(), orders)
		return before.receiving && o.State == driver.StateDetached && o.Message != ""
	})
	if r, err := d.Resync(t.Context(), callAt(1), false); !errors.As(err, new(*driver.Diverged)) || r.Observation.State != driver.StateDiverged {
		t.Fatalf("without an approval, Resync returned %+v, %v", r, err)
	}
	r, err := d.Resync(t.Context(), callAt(1), true)
	must(t, err)
	m, err = d.load(t.Context(), orders)
	must(t, err)
	if r.Observation.State != driver.StateCopying || m.Text("spec", "bootstrap", "pg_basebackup", "source") != "south" {
		t.Errorf("after the approval, Resync returned %+v, and the Cluster is %v", r, m.Object)
	}
}
