package main

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestARootGuardNoticesThatTheDatabaseCanReadItsKey(t *testing.T) {
	own := uint32(os.Getegid())
	for name, tc := range map[string]struct {
		mode     os.FileMode
		database syscall.Credential
		exposed  bool
	}{
		"only root can read it":   {0o400, syscall.Credential{Gid: own}, false},
		"another group":           {0o440, syscall.Credential{Gid: own + 1}, false},
		"the database's group":    {0o440, syscall.Credential{Gid: own}, true},
		"an fsGroup":              {0o440, syscall.Credential{Gid: own + 1, Groups: []uint32{own}}, true},
		"a Secret's default mode": {0o644, syscall.Credential{Gid: own + 1}, true},
	} {
		key := filepath.Join(t.TempDir(), "tls.key")
		if err := errors.Join(os.WriteFile(key, nil, tc.mode), os.Chmod(key, tc.mode)); err != nil {
			t.Fatal(err)
		}
		if got := keyExposure(key, &tc.database, nil); (got != "") != tc.exposed {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
