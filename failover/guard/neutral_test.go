package guard

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Decision 0029: the fields that were released for PostgreSQL are read by its two packages alone.
func TestWhatAllDriversShareReadsNothingOfPostgreSQL(t *testing.T) {
	own := regexp.MustCompile(`\b(Get)?(Origins|SystemIdentifier|History|TimelineEnd|ForkTimeline|EndTimeline|Beginning(Position)?|SharedWal(Position)?|LacksWal)\b[(:,]|/postgresql"`)
	for _, folder := range []string{".", "../driver/guardclient", "../driver/catalog", "../../member-agent/effector", "../../member-agent/drill"} {
		files, _ := filepath.Glob(folder + "/*.go")
		if len(files) == 0 {
			t.Errorf("%s has moved", folder)
		}
		for _, file := range files {
			if test, _ := filepath.Match("*_test.go", filepath.Base(file)); test {
				continue
			}
			if text, err := os.ReadFile(file); err != nil || own.Match(text) {
				t.Errorf("%s uses %q (%v)", file, own.Find(text), err)
			}
		}
	}
}

func TestALineageThatTheVolumeCouldNotKeepIsRefused(t *testing.T) {
	for lineage, want := range map[string]error{``: nil, `{"a":1}`: nil, "\xff": ErrRefused} {
		err := NewCore(Memory{}, 0).Admit(&agentv1.GuardCommand{Epoch: 1,
			Work: &agentv1.GuardCommand_Copy{Copy: &agentv1.FreshCopy{Source: &agentv1.SourceFacts{Lineage: []byte(lineage)}}}}, 0)
		if !errors.Is(err, want) {
			t.Errorf("%q: %v", lineage, err)
		}
	}
}

func TestAVolumeThatNamesNoDriverIsTheReleasedOnes(t *testing.T) {
	released, empty := Memory{Formed: true}, Memory{Driver: ReleasedDriver}
	if released.MayRun(ReleasedDriver) != nil || released.MayRun("mariadb") == nil || empty.MayRun("mariadb") != nil {
		t.Error("only a volume with a copy belongs to a driver, and then to that driver alone")
	}
}
