package restorejob

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
)

func at(seconds int64) time.Time { return time.Unix(seconds, 0) }

func TestTimeOutsideTheIntervalsHasTheNearestOnes(t *testing.T) {
	intervals := []archive.Interval{{From: at(50), To: at(60)}, {From: at(10), To: at(20)}, {From: at(15), To: at(30)}}
	for seconds, want := range map[int64]*OutsideError{10: nil, 60: nil, 5: {After: at(10)}, 40: {Before: at(30), After: at(50)}, 61: {Before: at(60)}} {
		var got *OutsideError
		errors.As(CheckTime(intervals, at(seconds)), &got)
		if (got == nil) != (want == nil) || got != nil && (got.Before != want.Before || got.After != want.After) {
			t.Errorf("%d: %+v, want %+v", seconds, got, want)
		}
	}
}

func TestOnlyAPastTimeAfterAGrowingIntervalIsImminent(t *testing.T) {
	growing, ended := []archive.Interval{{From: at(10), To: at(20)}}, []archive.Interval{{From: at(10), To: at(20), Gap: "missing"}}
	if !IsImminent(growing, at(25), at(30)) || IsImminent(ended, at(25), at(30)) || IsImminent(growing, at(35), at(30)) || IsImminent(growing, at(25), at(3600)) {
		t.Fail()
	}
}

func TestReportsAreFoundInADatabasesLog(t *testing.T) {
	log := bytes.NewBufferString("LOG: redo starts\nERROR: " + reportPrefix + "{\"omitted\":1}\n")
	if err := (Report{Ready: &Ready{LastCommit: at(20)}}).Write(log); err != nil {
		t.Fatal(err)
	}
	if got := ParseReports(log.Bytes()); len(got) != 1 || !got[0].Ready.LastCommit.Equal(at(20)) {
		t.Errorf("%+v", got)
	}
}
