package saved

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDeleteRemovesOnlyTheNamedEntry(t *testing.T) {
	s := Store{Volume: t.TempDir()}
	for _, file := range []string{"../../data/PG_VERSION", "epoch-2/binlog.000001", "epoch-2/data-1/mysql/user", "epoch-3-1/PG_VERSION", "epoch-3-2/fork.txt"} {
		path := filepath.Join(s.root(), file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"", ".", "../../data", "epoch-2/data-1/mysql"} {
		if s.Delete(name) == nil {
			t.Errorf("the name %q was accepted", name)
		}
	}
	lock, _ := s.lock()
	if s.Delete("epoch-3-1") == nil {
		t.Error("an entry was deleted during a query")
	}
	if err := errors.Join(lock.Close(), s.Delete("epoch-2")); err != nil {
		t.Fatal(err)
	}
	entries, err := s.List()
	isDatabase := map[string]bool{}
	for _, e := range entries {
		isDatabase[e.Name] = e.Database
	}
	if diff := cmp.Diff(map[string]bool{"epoch-2/data-1": true, "epoch-3-1": true, "epoch-3-2": false}, isDatabase); diff != "" || err != nil {
		t.Error(diff, err)
	}
}
