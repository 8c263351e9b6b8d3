package takeover

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// container stands in for the database's container. It is a real PostgreSQL in mount and PID namespaces
// of its own, in which /mnt is the root file system and each tmpfs below it is a volume.
type container struct {
	t   *testing.T
	pid int
}

// template is a data directory that initdb has made once for all tests.
func template(t *testing.T) string {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("this test mounts file systems: run it as root on Linux")
	}
	directory, err := os.MkdirTemp("", "tripod-takeover-")
	noError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(directory) })
	script := `chown postgres "$1"; cd /; setpriv --reuid=postgres --regid=postgres --clear-groups initdb -N --auth=trust --no-locale --wal-segsize=1 -D "$1"`
	initdb := exec.Command("sh", "-ec", script, "sh", directory)
	initdb.Env = []string{searchPath}
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v: %s", err, out)
	}
	return directory
}

const searchPath = "PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin"

// startContainer mounts volumes, copies the template to data, runs prepare in it, and starts PostgreSQL.
func startContainer(t *testing.T, template, data, prepare string, volumes ...string) *container {
	t.Helper()
	script := `template=$1 data=$2 prepare=$3; shift 3
		mount -t tmpfs none /mnt
		for volume; do mkdir -p "$volume"; mount -t tmpfs none "$volume"; done
		mkdir -p "$data" /mnt/socket; cp -a "$template/." "$data"; chown postgres /mnt/socket; cd "$data"; eval "$prepare"; cd /
		setpriv --reuid=postgres --regid=postgres --clear-groups pg_ctl start -s -t 300 -l /mnt/socket/log -D "$data" -o '-h "" -k /mnt/socket -c max_connections=20'
		echo started; read -r _`
	shell := exec.Command("unshare",
		append([]string{"--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", script, "sh", template, data, prepare}, volumes...)...)
	shell.Env, shell.Stderr = []string{searchPath}, t.Output()
	in, err := shell.StdinPipe()
	noError(t, err)
	out, err := shell.StdoutPipe()
	noError(t, err)
	noError(t, shell.Start())
	t.Cleanup(func() { _ = in.Close(); _ = shell.Wait() })
	_, err = fmt.Fscanln(out, new(string))
	noError(t, err)
	return &container{t, shell.Process.Pid}
}

func (c *container) exec(ctx context.Context, _ string, command []string) ([]byte, error) {
	namespaces := filepath.Join("/proc", fmt.Sprint(c.pid), "ns")
	enter := exec.CommandContext(ctx, "nsenter", append([]string{"--mount=" + namespaces + "/mnt", "--pid=" + namespaces + "/pid_for_children"}, command...)...)
	enter.Env, enter.Stderr = []string{searchPath}, c.t.Output()
	return enter.Output()
}

func (c *container) sql(statements ...string) {
	c.t.Helper()
	for _, statement := range statements {
		_, err := c.exec(c.t.Context(), "", []string{"psql", "-X", "-h", "/mnt/socket", "-U", "postgres", "-c", statement})
		noError(c.t, err)
	}
}

// setWithVolumes has a claim at /mnt/claim and one at /mnt/wal, and an emptyDir at /mnt/claim/scratch.
func setWithVolumes(t *testing.T) *appsv1.StatefulSet {
	set, _ := example(t)
	pod := &set.Spec.Template.Spec
	pod.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/mnt/claim/"},
		{Name: "wal", MountPath: "/mnt/wal"}, {Name: "scratch", MountPath: "/mnt/claim/scratch"}}
	pod.Volumes = []corev1.Volume{{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}}
	set.Spec.VolumeClaimTemplates = append(set.Spec.VolumeClaimTemplates, corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "wal"}})
	return set
}

func podOf(set *appsv1.StatefulSet) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: set.Namespace, Name: set.Name + "-0"}, Spec: *podSpecOf(set)}
}

// preflightIn returns the layout, and the refusal or the findings.
func (c *container) preflightIn(set *appsv1.StatefulSet, pod *corev1.Pod, data string) (layout, string) {
	taken := newTakeover(request, connections{exec: c.exec, clusters: map[string]client.Client{request.Cluster: fakeClient(c.t, pod)}})
	taken.Data = data
	db, err := taken.preflight(c.t.Context(), set)
	if err != nil {
		return db.layout, err.Error()
	}
	return db.layout, strings.Join(taken.missing, "\n")
}

func TestPreflightFindsWhereTheDataReallyIs(t *testing.T) {
	const moveWAL = `wal() { mkdir -p "$1"; mv pg_wal/* "$1"; rmdir pg_wal; chown postgres "$1"; ln -s "$1" pg_wal; }; `
	initialized := template(t)
	for name, tc := range map[string]struct {
		data, imageVolume, prepare string
		// want is part of the refusal. Without one, the guard gets volume and walMount.
		want, volume, walMount string
	}{
		"the claim's root":         {data: "/mnt/claim", want: "/mnt/claim/scratch is mounted inside the data directory"},
		"a directory of the claim": {data: "/mnt/claim/pgdata", volume: "/mnt/claim"},
		"Bitnami's directory":      {data: "/mnt/claim/data", volume: "/mnt/claim"},
		"the image's VOLUME below the claim": {data: "/mnt/claim/data", imageVolume: "/mnt/claim/data",
			want: "pg_basebackup -U postgres -c fast -D /mnt/claim/pgdata-rescued"},
		"a VOLUME with a space in its path": {data: "/mnt/claim/a b/data", imageVolume: "/mnt/claim/a b",
			want: "a mount at /mnt/claim/a b that the StatefulSet does not declare"},
		"an emptyDir below the claim": {data: "/mnt/claim/scratch/pgdata", want: "on volume scratch, which is neither"},
		"a link from the claim to the VOLUME": {data: "/mnt/claim/pgdata", imageVolume: "/mnt/image",
			prepare: "mv $PWD /mnt/image/; ln -s /mnt/image/pgdata /mnt/claim/pgdata", want: "DO NOT RESTART"},
		"beside the image's VOLUME":            {data: "/mnt/claim/pgdata", imageVolume: "/mnt/claim/data", volume: "/mnt/claim/pgdata"},
		"below the guard's directory":          {data: "/mnt/claim/data/pgdata", volume: "/mnt/claim/data/pgdata"},
		"beside the database of an upgrade":    {data: "/mnt/claim/15", prepare: "mkdir ../14; touch ../14/PG_VERSION", volume: "/mnt/claim/15"},
		"beside a directory the guard deletes": {data: "/mnt/claim/data", prepare: "mkdir ../data.new; touch ../data.new/dump", volume: "/mnt/claim/data"},
		"no place for the guard's directory":   {data: "/mnt/claim/pgdata", prepare: "touch data ../data", want: "needs /mnt/claim/pgdata/data for its own files"},
		"WAL on a claim of its own":            {data: "/mnt/claim/pgdata", prepare: moveWAL + "wal /mnt/wal/pg", volume: "/mnt/claim", walMount: "/mnt/wal"},
		"WAL on an emptyDir": {data: "/mnt/claim/pgdata", prepare: moveWAL + "wal /mnt/claim/scratch/wal",
			want: "the WAL directory /mnt/claim/scratch/wal is on volume scratch"},
		"a relative link to WAL":             {data: "/mnt/claim/pgdata", prepare: moveWAL + "wal ../wal", want: "link at the absolute path /mnt/claim/wal"},
		"a link to WAL inside the directory": {data: "/mnt/claim/pgdata", prepare: moveWAL + "wal $PWD/wal", want: "inside the data directory"},
		"a tablespace on an emptyDir": {data: "/mnt/claim/pgdata", prepare: "ln -s /mnt/claim/scratch pg_tblspc/16400",
			want: "the tablespace directory /mnt/claim/scratch is on volume scratch"},
		"tables behind a link":        {data: "/mnt/claim/pgdata", prepare: "mv base /mnt/wal/; ln -s /mnt/wal/base base", want: "base is a symbolic link"},
		"a file that only root reads": {data: "/mnt/claim/pgdata", prepare: "install -m 600 /dev/null old.conf", want: "may not read /mnt/claim/pgdata/old.conf"},
		"a full volume":               {data: "/mnt/claim/pgdata", prepare: "mount -o remount,size=60m /mnt/claim", want: "MiB of free space"},
		"Patroni's process": {data: "/mnt/claim/pgdata", prepare: "echo 'sleep 600; exit' >/mnt/patroni; sh /mnt/patroni >/dev/null 2>&1 &",
			want: "Patroni manages this database (process /mnt/patroni)"},
		"Patroni's file": {data: "/mnt/claim/pgdata", prepare: "touch patroni.dynamic.json", want: "tripodctl import"},
	} {
		t.Run(name, func(t *testing.T) {
			volumes := []string{"/mnt/claim", "/mnt/wal", "/mnt/claim/scratch"}
			if tc.imageVolume != "" {
				volumes = append(volumes, tc.imageVolume)
			}
			set := setWithVolumes(t)
			got, refusal := startContainer(t, initialized, tc.data, tc.prepare, volumes...).preflightIn(set, podOf(set), tc.data)
			if !strings.Contains(refusal, tc.want) || tc.want == "" && (refusal != "" || got.volume != tc.volume || got.walMount != tc.walMount) {
				t.Errorf("got %+v and the refusal %q", got, refusal)
			}
		})
	}
}

func TestPreflightRefusesWhatTheNextStartWouldRefuse(t *testing.T) {
	const data = "/mnt/claim/pgdata"
	c := startContainer(t, template(t), data, "echo 'archive_mode = on' >>postgresql.conf", "/mnt/claim")
	set := setWithVolumes(t)
	for _, tc := range []struct{ change, undo, want string }{
		{"ALTER SYSTEM SET shared_preload_libraries = 'missing'", "", "has not applied these changed settings: " +
			"shared_preload_libraries in " + data + "/postgresql.auto.conf"},
		{"ALTER SYSTEM SET ssl_ca_file = '/missing'", "", "ssl_ca_file names a file that does not exist"},
		{"ALTER SYSTEM SET archive_command = 'pgbackrest --pg1-path=" + data + " archive-push %p'", "", "Remove --pg1-path"},
		{"ALTER SYSTEM SET archive_command = 'cp $PGDATA/%p /archive'", "", "moves to /mnt/claim/data"},
		{"ALTER SYSTEM SET archive_command = 'cp %p " + data + "-archive/'", "", ""},
		{"CREATE SCHEMA tripod", "DROP SCHEMA tripod", "a name that Tripod needs is taken"},
		{"COPY (VALUES ('host all all all tryst')) TO PROGRAM 'cat >>pg_hba.conf'", "", "its pg_hba.conf has errors"},
	} {
		c.sql(tc.change, "SELECT pg_reload_conf()")
		if _, refusal := c.preflightIn(set, podOf(set), data); !strings.Contains(refusal, tc.want) || tc.want == "" && refusal != "" {
			t.Errorf("after %s: want %q, got %q", tc.change, tc.want, refusal)
		}
		c.sql("ALTER SYSTEM RESET ALL", "SELECT pg_reload_conf()", tc.undo)
	}

	pod := podOf(set)
	set.Spec.Template.Spec.Containers[0].VolumeMounts[0].SubPath = "new"
	if _, refusal := c.preflightIn(set, pod, data); !strings.Contains(refusal, "mounts a different volume at /mnt/claim/") {
		t.Errorf("with a template that has not been rolled out: %q", refusal)
	}
}

func TestAFailingArchiveCommandIsReportedAfterTheRestart(t *testing.T) {
	c := startContainer(t, template(t), "/mnt/claim/data",
		"echo \"archive_mode = on\narchive_command = 'test -e /mnt/works'\" >>postgresql.conf; touch /mnt/works", "/mnt/claim")
	taken := newTakeover(request, connections{exec: c.exec})
	taken.layout = layout{volume: "/mnt/claim"}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	noError(t, taken.verifyArchiving(ctx))
	c.sql("CREATE TABLE written ()")
	_, err := c.exec(t.Context(), "", []string{"rm", "/mnt/works"})
	noError(t, err)
	if err := taken.verifyArchiving(ctx); ctx.Err() != nil || err == nil || !strings.Contains(err.Error(), "has not archived WAL segment") {
		t.Errorf("got %v", err)
	}
}

func TestAStandbysVolumeMustBeEmptyAndLargeEnough(t *testing.T) {
	for name, tc := range map[string]struct {
		prepare string
		sizeKiB int64
		refused bool
	}{
		"empty":                        {"mkdir data", 1, false},
		"initialized":                  {"mkdir pgdata; touch pgdata/PG_VERSION", 1, true},
		"a replica of this guard":      {`mkdir data tripod; touch data/PG_VERSION; echo '  "formed": true' >tripod/state.json`, 1, false},
		"smaller than the database is": {"true", 1 << 50, true},
	} {
		volume := t.TempDir()
		out, err := exec.Command("sh", "-c", `cd "$1"; `+tc.prepare+"\n"+standbyScript, "sh", volume, fmt.Sprint(tc.sizeKiB)).CombinedOutput()
		if (err != nil) != tc.refused {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}
