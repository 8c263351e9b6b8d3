package mariadb

import (
	"os"
	"sync"
	"syscall"
	"testing"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
)

func TestTheDatabaseUserCanEnterAPrivateVolume(t *testing.T) {
	directory := t.TempDir()
	os.Chmod(directory, 0o750)
	v, err := volume.Open(directory)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	if _, err := newPlace(guard.Place{Volume: v, User: &syscall.Credential{Uid: uint32(os.Getuid()), Gid: uint32(os.Getgid())}}); err != nil {
		t.Fatal(err)
	}
	if info, _ := os.Stat(directory); info.Mode().Perm() != 0o751 {
		t.Errorf("the volume has the mode %v, want 0751", info.Mode())
	}
}

func TestAnImageWithoutMariaDBIsReportedBeforeAnythingElse(t *testing.T) {
	v, err := volume.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	processes, err := process.NewSupervisor()
	if err != nil {
		t.Fatal(err)
	}
	var supervisor sync.WaitGroup
	supervisor.Go(func() { _ = processes.Run(t.Context()) })
	t.Cleanup(supervisor.Wait)
	p, err := newPlace(guard.Place{Volume: v, Programs: t.TempDir(), Processes: processes})
	if err != nil {
		t.Fatal(err)
	}
	_, missing := p.version(t.Context())
	if err := (copies{p}).Form(t.Context(), nil); missing == nil || err == nil || err.Error() != missing.Error() {
		t.Errorf("Form fails with %v, want %v", err, missing)
	}
}
