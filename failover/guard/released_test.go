package guard

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/failover/guard/volume"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/released"
)

// The memory of a volume is the guard's word: a guard that forgot an epoch would start a
// database that was fenced.
func TestReleasedVolume(t *testing.T) {
	remembered := Memory{
		Incarnation: 2, Epoch: 7, Revision: 1043, Closed: 1040, Held: 5, Formed: true, Fenced: true, Standby: true,
		Follows: "198.18.0.12:30432", WaitsFor: []string{"north-2", "south-1"},
		Known:   Known{Epoch: 7, Primary: "north-2", SyncSet: []string{"north-1"}, Protection: agentv1.Protection_PROTECTION_ZERO_LOSS},
		Lineage: json.RawMessage(`{"1":"north-1","2":"north-2"}`),
	}
	sampleMemory(t, "tripod-guard.state.json", remembered)
}

func TestReleasedQuorumState(t *testing.T) {
	sampleMemory(t, "tripod-guard-quorum.state.json", Memory{Driver: "postgresql", Incarnation: 2, Epoch: 7, CopyID: "5f3c9a1e",
		WaitsFor: []string{"north-2"}, Alternates: []string{"south-1"}, Lineage: json.RawMessage(`{"1":"north-1"}`)})
}

func sampleMemory(t *testing.T, file string, remembered Memory) {
	open := func(t *testing.T, dir string) *volume.Volume {
		t.Helper()
		v, err := volume.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = v.Close() })
		return v
	}
	released.Sample(t, file, func(t *testing.T) []byte {
		v := open(t, t.TempDir())
		if err := v.Save(remembered); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(v.Path("tripod", "state.json"))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}, func(t *testing.T, content []byte) {
		dir := t.TempDir()
		v := open(t, dir)
		if err := os.WriteFile(filepath.Join(dir, "tripod", "state.json"), content, 0o600); err != nil {
			t.Fatal(err)
		}
		var got Memory
		if err := v.Load(&got); err != nil {
			t.Fatal(err)
		}
		got.Lineage, _ = json.Marshal(got.Lineage) // without the file's indentation
		if diff := cmp.Diff(remembered.withOrigins(), got); diff != "" {
			t.Errorf("the guard remembers otherwise (-want +got):\n%s", diff)
		}
	})
}
