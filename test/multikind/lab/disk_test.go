package lab

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	// inEachDirectory begins a loop over the places of databases, the hub, PersistentVolumes and a volume.
	inEachDirectory = "for d in /var/lib/ledger-db /var/lib/tripod-hub /tmp/hostpath_pv /var/lib/db; do mkdir -p $d; cd $d; "
	writeOldFiles   = inEachDirectory + `rm -f ./*
for name in overwritten appended replaced; do echo old >$name; echo old >synced-$name; done; sync --file-system .; done
`
	// The synced writes come last, so that their journal commits have the chance to save the others.
	writeNewFiles = inEachDirectory + `
echo new 1<>overwritten; echo new >>appended; echo new >created; echo new >next; mv next replaced
echo new 1<>synced-overwritten; echo new >>synced-appended; echo new >next
sync synced-overwritten synced-appended next; mv next synced-replaced; sync .; done`
	// listNewFiles prints each different set of files with the new content once.
	listNewFiles = inEachDirectory + "echo $(grep -lx new *); done | sort -u"
)

func TestPowerLossKeepsSyncedWritesAndDiscardsTheOthers(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"a-1", "b-1"}, Workers: map[string]int{"a-1": 1}, Volume: "/var/lib/db"})
	const synced = "synced-appended synced-overwritten synced-replaced\n"
	want := map[string]string{"a-1": synced, "a-1-worker1": synced, "b-1": "appended created overwritten replaced " + synced}
	// The kernel's writeback, or a sync(2) by any process of the host, may save the unsynced writes. Such a round is repeated.
	for round := 1; ; round++ {
		for node := range want {
			mustSucceed(t, l, node, writeOldFiles+writeNewFiles)
		}
		inject(t, l, "power-off a-1")
		inject(t, l, "power-on a-1")
		got := map[string]string{}
		for node := range want {
			out, err := shell(t, l, node, listNewFiles)
			if got[node] = out; err != nil || strings.Count(out, synced) != strings.Count(out, "\n") {
				t.Fatalf("%s has lost a synced write: %v: %s", node, err, out)
			}
		}
		if maps.Equal(got, want) {
			return
		}
		if round == 3 {
			t.Fatalf("the files with new content are %q, want %q", got, want)
		}
	}
}

func TestHostReachesTheDiskOnlyWhileTheNodeHasPower(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"a-1"}})
	files := map[string]string{"tmp/file": "/tmp/file", "lib/tripod-hub/file": "/var/lib/tripod-hub/file", "disk/lib/file": "/var/lib/file"}
	for onHost, onNode := range files {
		if err := os.WriteFile(filepath.Join(l.Folder("a-1"), onHost), []byte("host"), 0o600); err != nil {
			t.Fatal(err)
		}
		mustSucceed(t, l, "a-1", "grep -q host "+onNode+"; sync "+onNode)
	}
	inject(t, l, "power-off a-1")
	for onHost := range files {
		if err := os.WriteFile(filepath.Join(l.Folder("a-1"), onHost), nil, 0o600); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("writing %s of a node without power returned %v", onHost, err)
		}
	}
	runUp(t, l)
	for onHost := range files {
		if content, err := os.ReadFile(filepath.Join(l.Folder("a-1"), onHost)); string(content) != "host" {
			t.Errorf("%s has %q after a power cycle: %v", onHost, content, err)
		}
	}
}

func TestRemovingLibErasesANode(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"a-1"}})
	mustSucceed(t, l, "a-1", "touch /var/lib/file /tmp/file; sync /var/lib /tmp")
	inject(t, l, "power-off a-1")
	if err := os.RemoveAll(l.path("a-1", "lib")); err != nil {
		t.Fatal(err)
	}
	runUp(t, l)
	mustSucceed(t, l, "a-1", "test ! -e /var/lib/file; test ! -e /tmp/file")
}

func TestBootWaitsUntilThePreviousMountIsGone(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"a-1"}})
	open, err := os.Open(l.path("a-1", "tmp"))
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	inject(t, l, "power-off a-1")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := l.attachDisk(ctx, l.plans[0]); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("attaching a disk that is still mounted returned %v", err)
	}
	open.Close()
	runUp(t, l)
}

func TestDownLeavesNoLoopDeviceAndNoMount(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"a-1", "b-1"}, Volume: "/var/lib/db"})
	if n := loopDevices(l.path()); n != 4 {
		t.Fatalf("two nodes with a disk and a volume have %d loop devices", n)
	}
	if table, err := os.ReadFile("/proc/self/mountinfo"); err != nil || strings.Contains(string(table), l.path()) {
		t.Errorf("the lab has mounts on the host: %v\n%s", err, table)
	}
	if err := Down(t.Context(), "", l.name, nil); err != nil {
		t.Fatal(err)
	}
	if n := loopDevices(l.path()); n != 0 {
		t.Errorf("%d loop devices are still attached", n)
	}
}

// loopDevices counts those whose image is below a directory.
func loopDevices(directory string) (n int) {
	files, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, file := range files {
		if image, _ := os.ReadFile(file); strings.Contains(string(image), directory+"/") {
			n++
		}
	}
	return n
}
