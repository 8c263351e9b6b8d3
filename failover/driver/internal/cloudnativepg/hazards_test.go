package cloudnativepg

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/test/exhaustive"
)

// edit changes the Cluster as a user would.
func edit(t *testing.T, d *Driver, change func(*member)) error {
	return d.reconcile(t.Context(), orders, func(m *member) (string, error) { change(m); return "", nil })
}

func (in instances) copy(from, to string) {
	must(in.t, exec.Command("cp", "-a", filepath.Join(in.dir, from), filepath.Join(in.dir, to)).Run())
}

func removeState(m *member) { m.Remove("metadata", "annotations", cnpg.AnnotationState) }

func TestAFencedFormerPrimaryGetsItsStateBack(t *testing.T) {
	d, _ := newPrimary()
	must(t, edit(t, d, func(m *member) { m.Fence(); removeState(m) }))
	if r, err := d.Resync(t.Context(), callAt(2), false); !errors.As(err, new(*driver.Diverged)) || r.Observation.State != driver.StateDiverged {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestAPrimaryWithoutAStateIsFencedOnlyIfItIsACloneOfTheDatabase(t *testing.T) {
	exhaustive.Only(t)
	in := newInstances(t)
	crash, d := in.replicate()
	in.run("pg_ctl", "promote", "-D", "replica")
	must(t, edit(t, d, func(m *member) { m.Promote(""); removeState(m) }))
	if _, err := d.Resync(t.Context(), callAt(1), false); !errors.As(err, new(*driver.Diverged)) {
		t.Errorf("Resync of the second primary returned %v", err)
	}
	must(t, edit(t, d, func(m *member) {
		if !m.IsFenced() {
			t.Error("the second primary is not fenced")
		}
		m.Unfence()
		removeState(m)
	}))

	crash()
	in.run("initdb", "--no-sync", "--auth=trust", "--username=streaming_replica", "unrelated")
	in.copy("first/pg_hba.conf", "unrelated")
	in.start("unrelated", in.primary)
	if _, err := d.Resync(t.Context(), callAt(1), false); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("Resync of an unrelated database returned %v", err)
	}
}

// The replica follows one server to timeline 2. Another one is promoted at the same position, and then again.
func TestAReplicaOfATimelineWithAnIdenticalHistoryIsDiverged(t *testing.T) {
	exhaustive.Only(t)
	in := newInstances(t)
	crash, d := in.replicate()
	in.run("pg_ctl", "stop", "-D", "first")
	crash()
	in.copy("first", "twin")
	promote := func(data, host, statement string) (stop func()) {
		must(t, os.WriteFile(filepath.Join(in.dir, data, "standby.signal"), nil, 0o644))
		stop = in.start(data, host)
		in.run("pg_ctl", "promote", "-D", data)
		in.run("psql", "-h", host, "-c", statement)
		return stop
	}
	crash = promote("first", in.primary, "CREATE TABLE lost ()")
	in.await("the replica has the table", func() bool { return in.command("psql", "-h", in.replica, "-c", "TABLE lost").Run() == nil })
	crash()
	promote("twin", in.primary+"0", "CREATE TABLE other AS SELECT generate_series(1, 10000)")()
	promote("twin", in.primary+"0", "CHECKPOINT")
	must(t, edit(t, d, func(m *member) { m.SetExternal(m.NewExternal("west", in.primary+"0", "5432")) }))

	c := callAt(2)
	c.Primary = "west"
	if r, err := d.Resync(t.Context(), c, false); !errors.As(err, new(*driver.Diverged)) {
		t.Errorf("got %+v, %v", r, err)
	}
}
