package lab

import (
	"context"
	"os"
	"strings"
	"testing"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/machine"
)

const (
	writeWAL  = "dd if=/dev/urandom of=/var/lib/db/wal bs=64K count=16 conv=fsync; cp /var/lib/db/wal /tmp/expected; sync /tmp/expected"
	verifyWAL = "cmp /var/lib/db/wal /tmp/expected"
	writeNew  = "dd if=/dev/zero of=/var/lib/db/new bs=8K count=1 conv=fsync"
)

func labWithVolumes(t *testing.T) *Lab {
	l := bareLab(t, Config{Centers: []string{"a-1", "b-1"}, Volume: "/var/lib/db"})
	mustSucceed(t, l, "a-1", writeWAL)
	return l
}

func TestFullVolumeReturnsENOSPCUntilItIsRepaired(t *testing.T) {
	l := labWithVolumes(t)
	inject(t, l, "fill-volume a-1")
	mustFail(t, l, "a-1", writeNew, "No space left on device")
	statusMustShow(t, l, "volume(full)")
	mustSucceed(t, l, "a-1", verifyWAL+"; echo the node has space >/var/lib/other")
	mustSucceed(t, l, "b-1", writeNew)

	inject(t, l, "repair-volume a-1")
	mustSucceed(t, l, "a-1", writeNew+"; "+verifyWAL)
}

func TestFailedVolumeReturnsEIOAndKeepsSyncedData(t *testing.T) {
	l := labWithVolumes(t)
	for name, repair := range map[string]func(){
		"repair-volume": func() { inject(t, l, "repair-volume a-1") },
		"up":            func() { runUp(t, l) },
		"a power cycle": func() { inject(t, l, "power-off a-1"); inject(t, l, "power-on a-1") },
	} {
		t.Log("repairing with", name)
		inject(t, l, "fail-volume a-1")
		mustFail(t, l, "a-1", "dd if=/var/lib/db/wal of=/dev/null bs=4K iflag=direct", "Input/output error")
		mustFail(t, l, "a-1", "dd if=/dev/zero of=/var/lib/db/wal bs=8K count=1 conv=notrunc,fdatasync", "Input/output error")
		statusMustShow(t, l, "volume(failed)")
		mustSucceed(t, l, "b-1", writeNew)
		repair()
		mustSucceed(t, l, "a-1", verifyWAL+"; "+writeNew+"; "+writeWAL)
	}
}

func TestRepairKillsOnlyContainersThatMountTheFailedVolume(t *testing.T) {
	l := labWithVolumes(t)
	scripts := map[string]string{"with-volume": "true", "without-volume": "umount --lazy /var/lib; umount --all-targets /run/volume"}
	b, err := l.runningBox(t.Context(), l.plans[0])
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for name, script := range scripts {
		argv := []string{"/usr/bin/unshare", "--mount", "sh", "-c", script + "; touch /run/$0; exec sleep infinity", name}
		if err := l.Start(t.Context(), "a-1", machine.Process{Name: name, Argv: argv}); err != nil {
			t.Fatal(err)
		}
		err := await(t.Context(), b, name, name+" to start", func(context.Context) error {
			_, err := os.Stat(b.root("/run/" + name))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	inject(t, l, "fail-volume a-1")
	inject(t, l, "repair-volume a-1")
	if err := awaitEnd(t.Context(), b, "with-volume"); err != nil {
		t.Fatal(err)
	}
	if list, err := b.client.List(t.Context()); err != nil || !list["without-volume"].Running {
		t.Errorf("the container without the volume does not run: %+v, %v", list["without-volume"], err)
	}
}

func TestPowerOffDetachesTheLoopDevices(t *testing.T) {
	l := labWithVolumes(t)
	inject(t, l, "fail-volume a-1")
	inject(t, l, "repair-volume a-1")
	if loopDevices(l.path("a-1")) == 0 {
		t.Fatal("no loop device has the volume's image")
	}
	inject(t, l, "power-off a-1")
	if n := loopDevices(l.path("a-1")); n != 0 {
		t.Errorf("%d loop devices are still attached", n)
	}
}

func TestVolumeFaultWithoutVolumesNamesTheFlag(t *testing.T) {
	l, err := create(mustDefault(t, Config{StateRoot: t.TempDir()}))
	if err != nil {
		t.Fatal(err)
	}
	_, err = l.inject(t.Context(), fault.Fault{Kind: fault.FailVolume, Node: "north-1"})
	if err == nil || !strings.Contains(err.Error(), "--volume") {
		t.Errorf("got %v, want an error that names --volume", err)
	}
}
