package mysql

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/mysql/gtidset"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// recordedServers maps a version to the UUID in its binlog in testdata. Each server was killed while
// its fifth transaction waited for a standby. The second file is from the next start.
var recordedServers = map[string]string{"8.0.33": "5df13424-038c-11f2-8bd7-02fc00000001", "8.4.2": "5df07d10-038c-11f2-abaf-02fc00000001"}

// stoppedServer returns a volume with the files in its data directory.
func stoppedServer(t *testing.T, files map[string][]byte) copier {
	t.Helper()
	v, err := volume.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { v.Close() })
	c := copier{place{&mysqlfamily.Place{Place: guard.Place{Volume: v}}}}
	err = errors.Join(os.Mkdir(c.Data(), 0o700), os.WriteFile(c.Data("ibdata1"), nil, 0o600), os.WriteFile(c.Data(initialGTIDs), nil, 0o600))
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(c.Data(name), content, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestErrantTransactionsAreFoundAndNotClonedOver(t *testing.T) {
	const unmeasured, firstName, secondName, emptyFileBytes = -1, "binlog.000001", "binlog.000002", 160
	for version, uuid := range recordedServers {
		first, firstErr := os.ReadFile(filepath.Join("testdata", version, firstName))
		second, secondErr := os.ReadFile(filepath.Join("testdata", version, secondName))
		if err := errors.Join(firstErr, secondErr); err != nil {
			t.Fatal(err)
		}
		torn, empty := first[:len(first)-5], first[:emptyFileBytes]
		source := &agentv1.SourceFacts{Facts: []byte(uuid + ":1-4")}
		for name, c := range map[string]struct {
			files  map[string][]byte
			errant int64
		}{
			"a waiting commit is errant":         {map[string][]byte{firstName: first}, 1},
			"a purged file still counts":         {map[string][]byte{secondName: second}, 1},
			"a torn rotation hides nothing":      {map[string][]byte{firstName: first, secondName: second[:50]}, 1},
			"the relay log counts":               {map[string][]byte{firstName: empty, "relay.000001": first}, 1},
			"cloned transactions count":          {map[string][]byte{firstName: empty, initialGTIDs: []byte(uuid + ":1-7")}, 3},
			"a torn transaction does not count":  {map[string][]byte{firstName: torn}, 0},
			"unwritten blocks are a torn end":    {map[string][]byte{firstName: slices.Concat(torn, make([]byte, 4096))}, 0},
			"corruption needs an approval":       {map[string][]byte{firstName: bytes.Replace(first, []byte("create"), []byte("CREATE"), 1)}, unmeasured},
			"a missing binlog needs an approval": {nil, unmeasured},
		} {
			stopped := stoppedServer(t, c.files)
			found, err := stopped.Measure(t.Context(), source)
			if err != nil || found.GetForeign() || found.GetMeasured() != (c.errant != unmeasured) || found.GetCommits() != max(0, c.errant) {
				t.Errorf("%s, %s: measured %v (%v)", version, name, found, err)
			}
			if c.errant == 0 {
				continue
			}
			if err := stopped.Copy(t.Context(), source, 2, false); !strings.Contains(fmt.Sprint(err), "requires an approval") {
				t.Errorf("%s, %s: a clone without an approval returned %v", version, name, err)
			}
		}
	}
}

// MySQL 8.4.2 wrote five transactions to the first file, and their set to the header of the second.
func TestTaggedGTIDsAreRead(t *testing.T) {
	executed, err := gtidset.Parse("d1e16156-03ee-11f2-8357-02fc00000001:1-2:batch_1:1-2,\nffeeddcc-0000-1111-8080-0123456789ab:_other:9223372036854775000")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"binlog.000001", "binlog.000002"} {
		content, err := os.ReadFile(filepath.Join("testdata", "tagged", name))
		if err != nil {
			t.Fatal(err)
		}
		own, err := stoppedServer(t, map[string][]byte{name: content}).readContents(t.Context())
		if err != nil || own.all.String() != executed.String() {
			t.Errorf("%s holds %s (%v), want %s", name, own.all, err, executed)
		}
	}
}
