package mariadb

import (
	"os"
	"syscall"
	"testing"

	"tripod.dev/tripod/failover/guard"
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
